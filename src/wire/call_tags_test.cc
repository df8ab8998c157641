#include "wire/call_tags.h"

#include <gtest/gtest.h>

#include <string>

#include "base/tagged_fields.h"
#include "wire/batch.h"
#include "wire/testing/samples.h"

namespace multiraft::wire {
namespace {

SharedBytes optional_tag() { return with_tagged({}, CallTag::kShortHistoryBytes, uint8_t{5}); }
SharedBytes required_tag() { return with_tagged({}, CallTag::kFenceToken, uint8_t{6}); }

Request request_with_tags(SharedBytes tags) {
  return {7, RequestKind::kAdmin, {}, SharedBytes::copy_of("q"), 0, 0, 0, std::move(tags)};
}
Response response_with_tags(SharedBytes tags) {
  return {7, StatusCode::kOk, SharedBytes::copy_of("r"), 9, std::move(tags)};
}

template <class... Records>
std::string batch_of_calls(const Records&... records) {
  BatchEncoder encoder;
  (encoder.add(records), ...);
  return joined(encoder.finish()).substr(kFrameHeaderBytes);
}

bool starts_malformed(const std::string& batch) {
  return BatchReader(SharedBytes::copy_of(batch)).next() == BatchReader::Item::kMalformed;
}

TEST(CallTags, Records_HaveTheDocumentedBytes) {
  EXPECT_EQ(to_hex(batch_of_calls(request_with_tags(required_tag()))),
            "02 03 05 00 01 00 00 00 07 00 00 00 00 00 00 00 00 00 00 00 00 00 00 00 "
            "00 00 00 00 00 00 00 00 71 03 80 01 00 06");
  EXPECT_EQ(to_hex(batch_of_calls(response_with_tags(optional_tag()))),
            "03 00 05 00 01 00 00 00 07 00 00 00 00 00 00 00 09 00 00 00 00 00 00 00 "
            "72 01 00 01 00 05");
}

TEST(CallTags, OptionalField_ForVersion050_LeavesTheBytesThatItAccepts) {
  Request request = request_with_tags(optional_tag());
  ASSERT_TRUE(fit_request_tags(request.tags, 6));
  EXPECT_EQ(to_hex(batch_of_calls(request)),
            "02 03 00 00 01 00 00 00 07 00 00 00 00 00 00 00 00 00 00 00 00 00 00 00 "
            "00 00 00 00 00 00 00 00 71");
  Response response = response_with_tags(optional_tag());
  fit_response_tags(response.tags, 6);
  EXPECT_EQ(to_hex(batch_of_calls(response)),
            "03 00 00 00 01 00 00 00 07 00 00 00 00 00 00 00 09 00 00 00 00 00 00 00 72");
}

TEST(CallTags, RequiredField_IsSentOnlyToANodeThatReadsBlocks) {
  SharedBytes tags = required_tag();
  EXPECT_EQ(fit_request_tags(tags, 0).code(), StatusCode::kUnavailable);
  EXPECT_EQ(fit_request_tags(tags, 6).code(), StatusCode::kUnavailable);
  EXPECT_TRUE(fit_request_tags(tags, 7));
  EXPECT_EQ(tags, required_tag());
  EXPECT_TRUE(check_required_tags(tags));
}

TEST(CallTags, Block_BelongsOnlyToItsOwnRecord) {
  BatchReader reader(SharedBytes::copy_of(
      batch_of_calls(request_with_tags(required_tag()), request_with_tags({}),
                     response_with_tags(optional_tag()), response_with_tags({}))));
  for (const SharedBytes& tags : {required_tag(), SharedBytes()}) {
    ASSERT_EQ(reader.next(), BatchReader::Item::kRequest);
    EXPECT_EQ(reader.request().payload.view(), "q");
    EXPECT_EQ(reader.request().tags, tags);
  }
  for (const SharedBytes& tags : {optional_tag(), SharedBytes()}) {
    ASSERT_EQ(reader.next(), BatchReader::Item::kResponse);
    EXPECT_EQ(reader.response().tags, tags);
  }
  EXPECT_EQ(reader.next(), BatchReader::Item::kEnd);
}

TEST(CallTags, BadBlock_MakesTheBatchMalformed) {
  const std::string batch = batch_of_calls(request_with_tags(optional_tag()));
  EXPECT_FALSE(starts_malformed(batch));
  EXPECT_TRUE(starts_malformed(batch.substr(0, batch.size() - 1)));
  const SharedBytes truncated = optional_tag().slice(0, 4);
  EXPECT_TRUE(starts_malformed(batch_of_calls(request_with_tags(truncated))));
  EXPECT_TRUE(starts_malformed(batch_of_calls(response_with_tags(truncated))));
  EXPECT_TRUE(starts_malformed(batch_of_calls(response_with_tags(required_tag()))));
}

}  // namespace
}  // namespace multiraft::wire

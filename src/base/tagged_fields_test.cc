#include "base/tagged_fields.h"

#include <gtest/gtest.h>

#include <cstdint>
#include <string>

namespace multiraft {
namespace {

/// A field as any release would write it.
std::string raw_field(uint16_t tag, const std::string& value) {
  return encode_fields(tag, static_cast<uint16_t>(value.size())) + value;
}

TEST(TaggedFields, Block_HasTheDocumentedBytes) {
  const SharedBytes first = with_tagged({}, CallTag::kShortHistoryBytes, uint8_t{7});
  const SharedBytes block = with_tagged(first, CallTag::kFenceToken, uint16_t{0x0908});
  EXPECT_EQ(block.view(), std::string("\1\0\1\0\7\3\x80\2\0\x08\x09", 11));
  uint16_t token = 0;
  EXPECT_TRUE(read_tagged(block, CallTag::kFenceToken, token));
  EXPECT_EQ(token, 0x0908);
}

TEST(TaggedFields, DefaultValue_TakesNoBytesAndNoMemory) {
  const SharedBytes block = with_tagged({}, CallTag::kFenceToken, uint64_t{0});
  EXPECT_TRUE(block.empty());
  EXPECT_EQ(block.memory_bytes(), 0U);
  uint64_t token = 0;
  EXPECT_TRUE(read_tagged(block, CallTag::kFenceToken, token));
  EXPECT_EQ(token, 0U);
}

TEST(TaggedFields, UnknownTag_IsSkipped_UnlessItIsRequired) {
  const std::string block = raw_field(0x7000, "later") + raw_field(0x8003, "\5");
  uint8_t token = 0;
  EXPECT_TRUE(read_tagged(block, CallTag::kFenceToken, token));
  EXPECT_EQ(token, 5);
  EXPECT_EQ(summarize_tags(block).value_or(TagSummary{false, 1}).unknown_required, 0);
  const std::string newer = block + raw_field(0xf000, "") + raw_field(0xf001, "");
  EXPECT_EQ(summarize_tags(newer).value_or(TagSummary()).unknown_required, 0xf000);
}

TEST(TaggedFields, KnownTag_WithAMalformedValue_IsRefused) {
  for (const std::string& value :
       {std::string("\1"), std::string("\1\2\3"), std::string(2, '\0')}) {
    uint16_t token = 0;
    EXPECT_FALSE(read_tagged(raw_field(0x8003, value), CallTag::kFenceToken, token));
  }
}

TEST(TaggedFields, TruncatedBlock_IsMalformed) {
  const std::string block = raw_field(0x7000, "later");
  EXPECT_TRUE(summarize_tags(block));
  for (size_t size = 1; size < block.size(); ++size) {
    EXPECT_FALSE(summarize_tags(block.substr(0, size))) << size;
  }
}

TEST(TaggedFields, RepeatedOrDescendingTag_IsMalformed) {
  EXPECT_FALSE(summarize_tags(raw_field(9, "a") + raw_field(9, "a")));
  EXPECT_FALSE(summarize_tags(raw_field(9, "a") + raw_field(8, "a")));
  EXPECT_FALSE(summarize_tags(raw_field(0, "a")));
}

TEST(TaggedFields, OversizedBlock_IsMalformed) {
  const std::string largest = raw_field(9, std::string(kTagBlockBytesMax - 4, 'x'));
  EXPECT_TRUE(summarize_tags(largest));
  EXPECT_FALSE(summarize_tags(largest + raw_field(10, "")));
}

}  // namespace
}  // namespace multiraft

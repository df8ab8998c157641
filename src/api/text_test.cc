#include "api/text.h"

#include <gtest/gtest.h>

#include "responses/bytes_text.h"

namespace multiraft::api {
namespace {

std::string quoted(std::string_view text) {
  std::string out;
  responses::BytesText::escaped(text).append_to(out);
  return '"' + out + '"';
}

TEST(Text_Quoted, EscapesWhatJsonDemands) {
  EXPECT_EQ(quoted("a\"b\\c\n\x01 \xc3\xa4"), "\"a\\\"b\\\\c\\u000a\\u0001 \xc3\xa4\"");
  EXPECT_EQ(quoted(""), "\"\"");
  EXPECT_EQ(quoted(std::string_view("\0", 1)), "\"\\u0000\"");
}

TEST(Text_Bytes, AreTextOrBase64) {
  std::string out;
  append_bytes(out, "key", "k");
  out += ',';
  append_bytes(out, "value", "\xff\x00");
  EXPECT_EQ(out, R"("key":"k","value_base64":"/w==")");
}

TEST(Text_Duration, HasAUnitOrMeansSeconds) {
  EXPECT_EQ(parse_duration("2"), 2'000'000'000);
  EXPECT_EQ(parse_duration("2s"), 2'000'000'000);
  EXPECT_EQ(parse_duration("500ms"), 500'000'000);
  EXPECT_EQ(parse_duration("1h"), 3'600'000'000'000);
  EXPECT_EQ(parse_duration("1d"), 86'400'000'000'000);
  EXPECT_EQ(parse_duration("3m"), 180'000'000'000);
  for (const char* text :
       {"", "s", "-1", "1.5", "1 s", "2w", "99999999999999999999", "9999999999h"}) {
    EXPECT_FALSE(parse_duration(text).has_value()) << text;
  }
}

TEST(Text_Time, IsRfc3339) { EXPECT_EQ(time_text(1'700'000'000'123), "2023-11-14T22:13:20.123Z"); }

TEST(Text, Escape_AtAnyPositionOfALongText_IsFound) {
  for (size_t at = 0; at < 100; ++at) {
    const std::string before(at, 'a');
    const std::string after(99 - at, 'b');
    const std::string out = quoted(std::string_view(before + '\n' + after + '"'));
    EXPECT_EQ(out, '"' + before + "\\u000a" + after + "\\\"\"");
  }
}

}  // namespace
}  // namespace multiraft::api

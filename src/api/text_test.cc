#include "api/text.h"

#include <gtest/gtest.h>

namespace multiraft::api {
namespace {

std::string quoted(std::string_view text) {
  std::string out;
  append_quoted(out, text);
  return out;
}
std::string base64(std::string_view bytes, Base64 alphabet = Base64::kStandard) {
  std::string out;
  append_base64(out, bytes, alphabet);
  return out;
}

TEST(Text_Utf8, IsWhatRfc3629Allows) {
  for (const char* text :
       {"", "plain ascii of more than eight", "\xc3\xa4", "\xe2\x82\xac", "\xf0\x9f\x98\x80",
        "12345678\xc3\xa4", "\xed\x9f\xbf", "\xf4\x8f\xbf\xbf"}) {
    EXPECT_TRUE(is_utf8(text)) << text;
  }
  for (const char* text : {"\xff", "\x80", "\xc3", "12345678\xc3", "\xc0\xaf", "\xe0\x80\xaf",
                           "\xed\xa0\x80", "\xf4\x90\x80\x80", "\xf0\x80\x80\x80", "\xc3("}) {
    EXPECT_FALSE(is_utf8(text)) << text;
  }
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

TEST(Text_Base64, IsThatOfRfc4648) {
  const std::pair<const char*, const char*> kVectors[] = {{"", ""},
                                                          {"f", "Zg=="},
                                                          {"fo", "Zm8="},
                                                          {"foo", "Zm9v"},
                                                          {"foob", "Zm9vYg=="},
                                                          {"fooba", "Zm9vYmE="},
                                                          {"foobar", "Zm9vYmFy"}};
  for (const auto& [bytes, text] : kVectors) {
    EXPECT_EQ(base64(bytes), text);
    EXPECT_EQ(decode_base64(text), bytes);
    const std::string url = base64(bytes, Base64::kUrl);
    EXPECT_EQ(url.find('='), std::string::npos);
    EXPECT_EQ(decode_base64(url), bytes);
  }
  EXPECT_EQ(decode_base64("-_-_"), decode_base64("+/+/"));
  for (const char* text : {"A", "Zg=", "Zm9v=", "Zh==", "Z g=", "Zg===", "=", "Zm9vY"}) {
    EXPECT_FALSE(decode_base64(text).has_value()) << text;
  }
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
    std::string out;
    append_quoted(out, before + '\n' + after + '"');
    EXPECT_EQ(out, '"' + before + "\\u000a" + after + "\\\"\"");
  }
}

}  // namespace
}  // namespace multiraft::api

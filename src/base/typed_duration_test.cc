#include "base/typed_duration.h"

#include <gtest/gtest.h>

#include <utility>

namespace multiraft {
namespace {

TEST(TypedDuration, EverySpelling_HasItsValue) {
  const std::pair<const char*, uint64_t> cases[] = {
      {"0", 0},        {"90", 90},         {"+90s", 90},     {"1m30s", 90},
      {"1.1h", 3'960}, {"2000ms", 2},      {"7d", 604'800},  {"1.d", 86'400},
      {".5d", 43'200}, {"1d12h", 129'600}, {"1000000us", 1}, {"999ms1000000ns", 1}};
  for (const auto& [text, seconds] : cases) {
    const Result<uint64_t> parsed = typed_seconds(text);
    ASSERT_TRUE(parsed) << text;
    EXPECT_EQ(*parsed, seconds) << text;
  }
  EXPECT_EQ(*typed_duration("1.5s"), 1'500'000'000);
  EXPECT_FALSE(typed_seconds("1.5s"));
  EXPECT_EQ(*typed_duration("9223372036854775807ns"), INT64_MAX);
}

TEST(TypedDuration, OtherText_IsRefused) {
  for (const char* text : {"", "+", "d", ".s", "-1", "-1s", "1.5", "1m30", "1 s", "1w", "1M", "1e3",
                           "1.2.3s", "inf", "106752d", "106751d24h", "99999999999999999999"}) {
    EXPECT_FALSE(typed_duration(text)) << text;
  }
}

}  // namespace
}  // namespace multiraft

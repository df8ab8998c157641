#include "base/utf8.h"

#include <gtest/gtest.h>

#include "base/testing/random_text.h"

namespace multiraft {
namespace {

TEST(Utf8, KnownTexts_FollowRfc3629) {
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

TEST(Utf8, EveryStartOfACharacter_AtTheEdgesOfBlocks_MatchesTheDefinition) {
  for (unsigned pair = 0x7f00; pair <= 0xffff; ++pair) {
    std::string bytes = {static_cast<char>(pair >> 8), static_cast<char>(pair)};
    for (; bytes.size() <= 5; bytes += '\x80') {
      const bool expected = is_utf8_by_definition(bytes);
      // Inputs of less than 32 bytes take the portable path.
      for (const size_t before : {0U, 28U, 29U, 30U, 31U, 47U}) {
        ASSERT_EQ(is_utf8(std::string(before, 'a') + bytes), expected) << pair << " " << before;
      }
    }
  }
}

TEST(Utf8, RandomTexts_MatchTheDefinition) {
  for (uint64_t seed = 0; seed < 4'000; ++seed) {
    Prng random(seed);
    const std::string text = random_text(random);
    ASSERT_EQ(is_utf8(text), is_utf8_by_definition(text)) << "seed " << seed;
  }
}

}  // namespace
}  // namespace multiraft

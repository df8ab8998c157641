#include "base/base64.h"

#include <absl/strings/escaping.h>
#include <gtest/gtest.h>

#include <algorithm>
#include <utility>

#include "base/prng.h"

namespace multiraft {
namespace {

/// Inputs of less than 28 bytes take the portable path, like the ends of longer ones.
std::string some_bytes(Prng& random) {
  std::string bytes(random.below(200), '\0');
  for (char& byte : bytes) byte = static_cast<char>(random.next());
  return bytes;
}

/// Abseil is the reference. It is lenient, and has a function for each alphabet.
std::optional<std::string> decoded_by_abseil(std::string text) {
  std::ranges::replace(text, '-', '+');
  std::ranges::replace(text, '_', '/');
  std::string bytes;
  return absl::Base64Unescape(text, &bytes) ? std::optional(bytes) : std::nullopt;
}

TEST(Base64, KnownTexts_FollowRfc4648) {
  const std::pair<const char*, const char*> vectors[] = {
      {"", ""}, {"f", "Zg=="}, {"fo", "Zm8="}, {"foo", "Zm9v"}, {"foobar", "Zm9vYmFy"}};
  for (const auto& [bytes, text] : vectors) {
    EXPECT_EQ(encode_base64(bytes), text);
    EXPECT_EQ(decode_base64(text), bytes);
  }
  for (const char* text : {"A", "Zg=", "Zm9v=", "Zh==", "Zm9=", "Z g=", "Zg===", "=", "Zm9vY"}) {
    EXPECT_FALSE(decode_base64(text).has_value()) << text;
  }
  for (const char* text : {"Zh==", " Z\r\ng = =\n", "Zg.."}) {
    EXPECT_EQ(decode_lenient_base64(text), "f") << text;
  }
}

TEST(Base64, RandomBytes_MatchTheReference_AndComeBack) {
  for (uint64_t seed = 0; seed < 5'000; ++seed) {
    Prng random(seed);
    const std::string bytes = some_bytes(random);
    const std::string standard = encode_base64(bytes);
    const std::string url = encode_base64(bytes, Base64::kUrl);
    ASSERT_EQ(standard, absl::Base64Escape(bytes)) << "seed " << seed;
    ASSERT_EQ(url, absl::WebSafeBase64Escape(bytes)) << "seed " << seed;
    ASSERT_EQ(decode_base64(standard), bytes) << "seed " << seed;
    ASSERT_EQ(decode_base64(url), bytes) << "seed " << seed;
  }
}

TEST(Base64, ChangedText_IsDecodedAsByTheReference) {
  for (uint64_t seed = 0; seed < 4'000; ++seed) {
    Prng random(seed);
    std::string text = encode_base64(some_bytes(random) + "x");
    text[random.below(text.size())] = static_cast<char>(random.next());
    if (random.chance(0.3)) text.pop_back();
    std::optional<std::string> expected = decoded_by_abseil(text);
    ASSERT_EQ(decode_lenient_base64(text), expected) << "seed " << seed;
    // The strict decoder accepts only what an encoder writes, with or without its padding.
    std::string canonical = text;
    std::ranges::replace(canonical, '-', '+');
    std::ranges::replace(canonical, '_', '/');
    canonical.resize((text.size() + 3) / 4 * 4, '=');
    if (expected && absl::Base64Escape(*expected) != canonical) expected.reset();
    ASSERT_EQ(decode_base64(text), expected) << "seed " << seed;
  }
}

}  // namespace
}  // namespace multiraft

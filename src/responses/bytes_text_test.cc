#include "responses/bytes_text.h"

#include <gtest/gtest.h>

#include "base/base64.h"
#include "base/testing/random_text.h"
#include "responses/writer.h"

namespace multiraft::responses {
namespace {

std::string escaped_bytewise(std::string_view text) {
  std::string out;
  for (const char c : text) {
    if (const auto code = static_cast<uint8_t>(c); code < 0x20) {
      out += {'\\', 'u', '0', '0', "01"[code / 16], "0123456789abcdef"[code % 16]};
    } else {
      out.append(c == '"' || c == '\\' ? "\\" : "") += c;
    }
  }
  return out;
}

TEST(BytesText, RandomBytes_MatchTheReference_AndFillExactlyTheirSize) {
  for (uint64_t seed = 0; seed < 4'000; ++seed) {
    Prng random(seed);
    const std::string bytes = random_text(random);
    const bool is_text = is_utf8_by_definition(bytes);
    const std::string expected = is_text ? escaped_bytewise(bytes) : encode_base64(bytes);

    const BytesText text(bytes);
    ASSERT_EQ(text.size(), expected.size()) << "seed " << seed;
    const std::string guard(32, '#');
    std::string written = std::string(text.size(), '\0') + guard;
    ASSERT_EQ(text.write(written.data()), &written[text.size()]) << "seed " << seed;
    ASSERT_EQ(written, expected + guard) << "seed " << seed;

    StringOutput field{"{"};
    field.append_bytes("v", bytes);
    ASSERT_EQ(field.json, (is_text ? R"({"v":")" : R"({"v_base64":")") + expected + '"')
        << "seed " << seed;
    std::string message;
    BytesText::escaped(bytes).append_to(message);
    ASSERT_EQ(message, escaped_bytewise(bytes)) << "seed " << seed;
  }
}

}  // namespace
}  // namespace multiraft::responses

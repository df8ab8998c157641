#include "rest/watch/position_text.h"

#include <gtest/gtest.h>

namespace multiraft::rest {
namespace {

using keyspace::WatchPosition;

TEST(WatchPosition, Text_ComesBackEqual) {
  const WatchPosition position{{"a", kv::Revision(17)}, {"m", kv::Revision(25)}};
  EXPECT_EQ(position_text(position), "17.bQ.25");
  EXPECT_EQ(parse_position("17.bQ.25", "a", ""), position);
}

TEST(WatchPosition, MalformedOrForOtherKeys_IsRefused) {
  for (const char* text : {"", "x", "1.", "1.bQ", "1..2", "1.!.2", "1.bQ.2.bQ.3", "1.eg.2"}) {
    EXPECT_FALSE(parse_position(text, "a", "x")) << text;
  }
}

TEST(WatchPosition, OfOneRange_IsNoPlainNumber_AndMeansTheSame) {
  const std::string text = position_text({{"a", kv::Revision(17)}});
  EXPECT_EQ(text, "17.YQA.17");
  const WatchPosition same{{"a", kv::Revision(17)}, {std::string("a\0", 2), kv::Revision(17)}};
  EXPECT_EQ(parse_position(text, "a", "b"), same);
}

TEST(WatchPosition, PackedText_HasTheDocumentedBytes) {
  // 17; 1 shared byte, "b", 300; no shared byte, "m", 5.
  const WatchPosition position{
      {"a", kv::Revision(17)}, {"ab", kv::Revision(300)}, {"m", kv::Revision(5)}};
  EXPECT_EQ(parse_position("~EQEBYqwCAAFtBQ", "a", ""), position);
  EXPECT_FALSE(parse_position("~EQEBYqwCAAFtBQ", "a", "m"));
  EXPECT_FALSE(parse_position("~EQEBYqwCAAFtBQ", "", "")) << "shares more than there is";
  for (const char* text : {"~", "~!", "~EQEBYqwCAAFt", "~EQEBYqw", "~EQEFYg"}) {
    EXPECT_FALSE(parse_position(text, "a", "")) << text;
  }
}

TEST(WatchPosition, OfAThousandRanges_FitsIntoAHeader) {
  WatchPosition position;
  for (uint64_t i = 0; i < 1'000; ++i) {
    const std::string border = "tenants/example/users/" + std::to_string(1'000'000 + i * 1'237);
    position[border] = kv::Revision(200'000'000 + i);
    // Every node can read the positions that any node can serve.
    if (i == 127) {
      EXPECT_FALSE(position_text(position).starts_with('~'));
    }
  }
  const std::string text = position_text(position);
  EXPECT_LE(text.size(), kPositionBytesMax);
  EXPECT_EQ(parse_position(text, position.begin()->first, ""), position);
}

}  // namespace
}  // namespace multiraft::rest

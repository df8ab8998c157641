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

TEST(WatchPosition, WithASpan_HasTheDocumentedText_AndFitsNoOtherSpan) {
  IdFormat format = IdFormat::of_span("a", "x");
  format.prefix = history_prefix("f00d");
  const WatchPosition position{{"a", kv::Revision(17)}, {"m", kv::Revision(25)}};
  EXPECT_EQ(format.id_of(position), "f00d:17.bQ.25@t4BarQ");
  const EventId id = split_id("f00d:17.bQ.25@t4BarQ").value();
  EXPECT_EQ(id.history, "f00d");
  EXPECT_TRUE(id.names_span);
  EXPECT_EQ(parse_position(id.position, "a", "x"), position);
  EXPECT_FALSE(parse_position(id.position, "a", ""));
  EXPECT_FALSE(parse_position(id.position, "", "x"));
  EXPECT_FALSE(parse_position("17.bQ.25@", "a", "x"));
  EXPECT_FALSE(split_id(":17"));
  EXPECT_FALSE(split_id("f00d:"));
}

TEST(WatchPosition, OfASingleKey_ComesBackEqual) {
  const std::string end("a\0", 2);
  const WatchPosition position{{"a", kv::Revision(17)}};
  EXPECT_EQ(parse_position(IdFormat::of_span("a", end).id_of(position).value(), "a", end),
            position);
}

TEST(WatchPosition, OfTenThousandRanges_FitsOnlyIntoABody) {
  WatchPosition position{{"", kv::Revision(1)}};
  for (uint64_t i = 0; i < 10'000; ++i) {
    position[std::to_string(i * 7'919) + std::string(200, 'k')] = kv::Revision(UINT64_MAX - i);
  }
  EXPECT_FALSE(IdFormat().id_of(position));
  EXPECT_EQ(parse_position(IdFormat::of_span("", "").id_of(position).value(), "", ""), position);
}

TEST(WatchPosition, ShortTextForAHugePosition_IsNeitherWrittenNorParsed) {
  WatchPosition position{{"", kv::Revision(1)}};
  for (uint64_t i = 0; i < 12'000; ++i) {
    position[std::string(4'000, 'k') + std::to_string(10'000 + i)] = kv::Revision(1);
  }
  const std::string text = position_text(position);
  ASSERT_LT(text.size(), 128 * limits::kKiB);
  EXPECT_FALSE(parse_position(text, "", ""));
  EXPECT_FALSE(IdFormat::of_span("", "").id_of(position));
}

}  // namespace
}  // namespace multiraft::rest

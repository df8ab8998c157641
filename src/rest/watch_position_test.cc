#include "rest/watch_position.h"

#include <gtest/gtest.h>

namespace multiraft::rest {
namespace {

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

TEST(ConfirmedEvents, StreamCutAnywhere_YieldsOnlyConfirmedChanges) {
  const std::string confirmed =
      "id: 5\nevent: put\ndata: {}\n\nid: 6\nevent: progress\ndata: {}\n\n";
  const std::string all = confirmed + "id: 7\nevent: put\ndata: {}\n\nevent: lagging\ndata: {}\n\n";
  for (size_t cut = 0; cut <= all.size(); ++cut) {
    ConfirmedEvents events;
    std::string out;
    const auto first = events.feed({SharedBytes::copy_of(all.substr(0, cut)), nullptr}, out);
    EXPECT_EQ(out.empty(), cut < confirmed.size());
    const auto second = events.feed({SharedBytes::copy_of(all.substr(cut)), nullptr}, out);
    EXPECT_EQ(first ? first : second, kv::Revision(6));
    EXPECT_EQ(out, "event: put\ndata: {}\n\n");
  }
}

}  // namespace
}  // namespace multiraft::rest

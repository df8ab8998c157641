#include "client/event_stream.h"

#include <gtest/gtest.h>

#include <vector>

namespace multiraft::client {
namespace {

std::vector<ServerEvent> read(std::string_view bytes, size_t piece) {
  std::vector<ServerEvent> events;
  EventStream stream([&](const ServerEvent& event) { events.push_back(event); });
  for (size_t at = 0; at < bytes.size(); at += piece) stream.feed(bytes.substr(at, piece));
  return events;
}

TEST(EventStream, Events_InPiecesOfAnySize) {
  constexpr std::string_view kBytes =
      ": hello\n\nid: 7\nevent: put\ndata: {\"key\":\"a\"}\n\nid:8\r\ndata:one\r\ndata: two\r\n\r\n"
      "id: 9\ndata: cut off\n";
  for (size_t piece = 1; piece <= kBytes.size(); ++piece) {
    const auto events = read(kBytes, piece);
    ASSERT_EQ(events.size(), 2u) << piece;
    EXPECT_EQ(events[0].id, "7");
    EXPECT_EQ(events[0].name, "put");
    EXPECT_EQ(events[0].data, "{\"key\":\"a\"}");
    EXPECT_EQ(events[1].id, "8");
    EXPECT_EQ(events[1].name, "message");
    EXPECT_EQ(events[1].data, "one\ntwo");
  }
}

TEST(EventStream, EventAboveTheLimit_EndsTheStream) {
  size_t events = 0;
  EventStream stream([&](const ServerEvent&) { ++events; });
  const std::string half = "data: " + std::string(EventStream::kEventBytesMax / 2, 'x') + "\n";
  EXPECT_TRUE(stream.feed(half + "\n"));
  EXPECT_TRUE(stream.feed(half));
  EXPECT_FALSE(stream.feed(half));
  EXPECT_FALSE(stream.feed("\n"));
  EXPECT_EQ(events, 1u);
}

}  // namespace
}  // namespace multiraft::client

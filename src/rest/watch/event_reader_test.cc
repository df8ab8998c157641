#include "rest/watch/event_reader.h"

#include <gtest/gtest.h>

#include <string>

namespace multiraft::rest {
namespace {

TEST(EventReader, StreamCutAnywhere_YieldsTheSameChanges) {
  const std::string all =
      "id: 5\nevent: put\ndata: {\"key\":\"a\",\"value_base64\":\"/w==\",\"etag\":\"5\"}\n\n"
      "id: 6\nevent: progress\ndata: {}\n\n"
      "id: 8\nevent: delete\ndata: {\"key\":\"b\",\"etag\":\"9\"}\n\n"
      "event: lagging\ndata: {}\n\n";
  for (size_t cut = 0; cut <= all.size(); ++cut) {
    EventReader reader;
    ReadEvents read;
    ASSERT_TRUE(reader.feed(all.substr(0, cut), read) && reader.feed(all.substr(cut), read));
    ASSERT_EQ(read.changes.size(), 2U);
    EXPECT_EQ(read.changes[0].value, "\xff");
    EXPECT_EQ(read.changes[1].key, "b");
    EXPECT_TRUE(read.changes[1].removed);
    EXPECT_EQ(read.changes[1].revision, kv::Revision(9));
    EXPECT_EQ(read.through, kv::Revision(8)) << "entry 9 may have more changes";
    EXPECT_EQ(reader.waiting_bytes(), 0U);
  }
}

TEST(EventReader, MalformedEvents_AreRefused) {
  for (const char* event :
       {"data: {}", "id: 1.bQ.2\nevent: progress\ndata: {}", "event: put\ndata: [",
        "event: put\ndata: {\"key\":\"a\",\"etag\":\"1\"}",
        "event: delete\ndata: {\"key\":\"a\",\"etag\":\"0\"}"}) {
    ReadEvents read;
    EXPECT_FALSE(EventReader().feed(std::string(event) + "\n\n", read)) << event;
  }
}

}  // namespace
}  // namespace multiraft::rest

#include "host/replica/append_tracker.h"

#include <gtest/gtest.h>

namespace multiraft::host {
namespace {

std::vector<raft::Message> response(uint64_t index) {
  raft::Message message;
  message.type = raft::MessageType::kAppResp;
  message.index = LogIndex(index);
  std::vector<raft::Message> out;
  out.push_back(std::move(message));
  return out;
}

std::vector<uint64_t> indexes(const std::vector<raft::Message>& messages) {
  std::vector<uint64_t> out;
  out.reserve(messages.size());
  for (const raft::Message& message : messages) out.push_back(message.index.value);
  return out;
}

using Indexes = std::vector<uint64_t>;

raft::HardState state(uint64_t term, uint64_t commit) {
  return {Term(term), ReplicaId(term), LogIndex(commit)};
}

TEST(AppendTracker, Response_WithoutAnAppend_WaitsForThoseUnderWay) {  // trap 2
  AppendTracker tracker;
  EXPECT_EQ(indexes(tracker.hold_back(response(1))), Indexes{1}) << "nothing is under way";
  const uint64_t first = tracker.staged();
  EXPECT_TRUE(tracker.hold_back(response(2)).empty());
  const uint64_t second = tracker.staged();
  EXPECT_TRUE(tracker.hold_back(response(3)).empty());
  EXPECT_TRUE(tracker.hold_back(response(4)).empty());
  EXPECT_EQ(indexes(tracker.durable(first)), Indexes{2});
  EXPECT_FALSE(tracker.all_durable());
  EXPECT_FALSE(tracker.idle());
  EXPECT_EQ(indexes(tracker.durable(second)), (Indexes{3, 4}));
  EXPECT_TRUE(tracker.idle());
}

TEST(AppendTracker, HardState_IsWrittenOnceForEachChange) {
  AppendTracker tracker;
  tracker.recovered(state(2, 5), state(2, 7));
  EXPECT_EQ(tracker.take_unwritten(), state(2, 7));
  EXPECT_EQ(tracker.take_unwritten(), std::nullopt);
  tracker.set_hard_state(state(3, 7));
  EXPECT_EQ(tracker.hard_state(), state(3, 7));
  EXPECT_EQ(tracker.take_unwritten(), state(3, 7));
  EXPECT_EQ(tracker.take_unwritten(), std::nullopt);
}

TEST(AppendTracker, Vote_IsWrittenWithoutTheNewerCommitIndex) {
  AppendTracker tracker;
  tracker.recovered(state(2, 5), state(2, 5));
  tracker.set_hard_state(state(2, 9));
  EXPECT_EQ(tracker.take_unwritten_vote(), std::nullopt) << "only the commit index moved";
  tracker.set_hard_state(state(3, 9));
  EXPECT_EQ(tracker.take_unwritten_vote(), state(3, 5));
  EXPECT_EQ(tracker.take_unwritten_vote(), std::nullopt);
  EXPECT_EQ(tracker.take_unwritten(), state(3, 9)) << "the commit index is still to be written";
}

}  // namespace
}  // namespace multiraft::host

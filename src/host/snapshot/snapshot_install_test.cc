#include "host/snapshot/snapshot_install.h"

#include <gtest/gtest.h>

namespace multiraft::host {
namespace {

using raft::MessageType;

constexpr ReplicaId kSelf{1};
constexpr ReplicaId kLeader{2};

class NullWriter final : public SnapshotWriter {
 public:
  Status append(std::string_view) override { return Status::ok(); }
  Status finish() override { return Status::ok(); }
};

raft::Snapshot position(uint64_t index) { return {LogIndex(index), Term(1), {}}; }

void begin(SnapshotInstall& install, uint64_t index) {
  install.arrived(std::make_unique<NullWriter>(), position(index));
  install.begin(position(index));
}

TEST(SnapshotInstall, One_IsInstalledAtATime) {
  SnapshotInstall install;
  EXPECT_TRUE(install.admit({0}));
  begin(install, 10);
  EXPECT_TRUE(install.under_way());
  EXPECT_EQ(install.admit({0}).code(), StatusCode::kUnavailable);
  EXPECT_NE(install.take_writer(), nullptr);
  install.end();
  EXPECT_TRUE(install.admit({0}));
}

TEST(SnapshotInstall, WithoutSpace_TheNextOneWaitsLongerEachTime_AlsoInTheReplicaThatFollows) {
  auto install = std::make_unique<SnapshotInstall>();
  env::MonotonicTime now;
  for (const int64_t seconds : {1, 2, 4, 8, 16, 30, 30}) {
    begin(*install, 10);
    const int64_t pause_ns = install->no_space(now);
    EXPECT_EQ(pause_ns, seconds * env::kSecond);
    auto next = std::make_unique<SnapshotInstall>();
    next->wait_as(*install);
    install = std::move(next);
    EXPECT_EQ(install->admit(now + (pause_ns - 1)).code(), StatusCode::kNoSpace);
    now = now + pause_ns;
    EXPECT_TRUE(install->admit(now));
  }
  begin(*install, 10);
  install->end();
  begin(*install, 20);
  EXPECT_EQ(install->no_space(now), env::kSecond) << "one that succeeded ends the count";
}

raft::Message response(MessageType type, ReplicaId to, uint64_t index = 0) {
  raft::Message message;
  message.type = type;
  message.to = to;
  message.index = LogIndex(index);
  return message;
}

raft::StorageAppend append(std::optional<uint64_t> entry, uint64_t commit,
                           std::vector<raft::Message> responses) {
  raft::StorageAppend out;
  out.hard_state = raft::HardState{Term(1), kLeader, LogIndex(commit)};
  if (entry) {
    out.entries.emplace_back();
    out.entries.back().index = LogIndex(*entry);
  }
  out.responses = std::move(responses);
  return out;
}

TEST(SnapshotInstall, Votes_DoNotWait) {
  SnapshotInstall install;
  const auto votes = install.hold(append(std::nullopt, 1,
                                         {response(MessageType::kVoteResp, kLeader),
                                          response(MessageType::kPreVoteResp, kLeader),
                                          response(MessageType::kAppResp, kLeader)}),
                                  kSelf);
  ASSERT_EQ(votes.size(), 2u);
  EXPECT_EQ(votes[0].type, MessageType::kVoteResp);
  EXPECT_EQ(votes[1].type, MessageType::kPreVoteResp);
}

TEST(SnapshotInstall, Entries_WaitInOrder_WithWhatAssertsThem) {
  SnapshotInstall install;
  for (const uint64_t index : {11, 12}) {
    EXPECT_TRUE(install
                    .hold(append(index, index,
                                 {response(MessageType::kAppResp, kLeader, index),
                                  response(MessageType::kStorageAppendResp, kSelf, index)}),
                          kSelf)
                    .empty());
  }
  const auto held = install.take_held();
  ASSERT_EQ(held.size(), 2u);
  for (size_t i = 0; i < 2; ++i) {
    EXPECT_EQ(held[i].entries.at(0).index, LogIndex(11 + i));
    EXPECT_EQ(held[i].responses.size(), 2u);
  }
  EXPECT_TRUE(install.take_held().empty());
}

TEST(SnapshotInstall, HoweverLongItTakes_HeartbeatsDoNotPileUp) {
  SnapshotInstall install;
  for (uint64_t commit = 1; commit <= 1'000; ++commit) {
    (void)install.hold(append(std::nullopt, commit,
                              {response(MessageType::kHeartbeatResp, kLeader),
                               response(MessageType::kStorageAppendResp, kSelf, commit)}),
                       kSelf);
  }
  const auto held = install.take_held();
  ASSERT_EQ(held.size(), 1u);
  EXPECT_EQ(held[0].hard_state->commit, LogIndex(1'000)) << "the newest one counts";
  ASSERT_EQ(held[0].responses.size(), 1u);
  EXPECT_EQ(held[0].responses[0].index, LogIndex(1'000));
}

}  // namespace
}  // namespace multiraft::host

#include "host/replica/apply_queue.h"

#include <gtest/gtest.h>

namespace multiraft::host {
namespace {

constexpr size_t kCommandBytes = 100;

/// Reports how many commands it can prefetch, and whether their data is on disk.
class ColdMachine final : public StateMachine {
 public:
  Status apply(std::span<const Command>, LogIndex, Term, std::span<ApplyResult>) override {
    return Status::ok();
  }
  Prefetch prefetch(std::span<const Command> commands) override {
    asked_for.push_back(commands.size());
    Task reads;
    if (cold) reads = [] {};
    return {std::move(reads), std::min(commands.size(), at_once)};
  }
  LogIndex applied_index() const override { return {}; }
  Term applied_term() const override { return {}; }
  LogIndex durable_index() const override { return {}; }
  Result<std::unique_ptr<SnapshotReader>> snapshot() override {
    return Status(StatusCode::kInternal, "");
  }
  Result<std::unique_ptr<SnapshotWriter>> restore(LogIndex, Term) override {
    return Status(StatusCode::kInternal, "");
  }
  Result<uint64_t> hash() override { return uint64_t{0}; }

  bool cold = false;
  size_t at_once = SIZE_MAX;
  std::vector<size_t> asked_for;
};

class ApplyQueueTest : public ::testing::Test {
 protected:
  /// Adds entries with commands, or empty ones. A single response reports them as applied.
  void add(size_t entries, bool empty = false) {
    raft::StorageApply work;
    for (size_t i = 0; i < entries; ++i) {
      raft::Entry entry;
      entry.index = LogIndex(++last_);
      if (!empty) entry.data = SharedBytes::copy_of(std::string(kCommandBytes, 'c'));
      work.entries.push_back(std::move(entry));
    }
    raft::Message response;
    response.index = LogIndex(last_);
    work.responses.push_back(std::move(response));
    queue_.add(std::move(work));
  }
  std::vector<uint64_t> responses() {
    std::vector<uint64_t> out;
    for (const raft::Message& message : queue_.take_responses()) out.push_back(message.index.value);
    return out;
  }
  using Indexes = std::vector<uint64_t>;

  uint64_t last_ = 0;
  ColdMachine machine_;
  ApplyQueue queue_;
};

TEST_F(ApplyQueueTest, ReadsThatPromiseNoCommand_TheMachineIsAskedAgain) {
  add(2);
  machine_.cold = true;
  machine_.at_once = 0;
  EXPECT_NE(queue_.prepare(machine_), nullptr);
  EXPECT_TRUE(queue_.reading());
  queue_.read_done();
  EXPECT_EQ(queue_.ready(), 0U);
  machine_.cold = false;
  machine_.at_once = 2;
  EXPECT_EQ(queue_.prepare(machine_), nullptr);
  EXPECT_EQ(queue_.ready(), 2U);
}

TEST_F(ApplyQueueTest, Entries_AreAppliedInPieces_AndAnsweredWhenTheirWorkIsComplete) {
  add(3);
  add(1);
  EXPECT_EQ(queue_.prepare(machine_), nullptr);
  EXPECT_EQ(queue_.ready(), 4u);
  const ApplyQueue::Piece first = queue_.next(/*bytes_max=*/2 * kCommandBytes);
  ASSERT_EQ(first.entries.size(), 2u) << "the one that reaches the limit is the last";
  EXPECT_GE(first.bytes, 2 * kCommandBytes);
  queue_.applied(2);
  EXPECT_TRUE(responses().empty());
  const ApplyQueue::Piece second = queue_.next(SIZE_MAX);
  ASSERT_EQ(second.entries.size(), 1u) << "of one work at a time";
  EXPECT_EQ(second.entries[0].index, LogIndex(3));
  queue_.applied(1);
  EXPECT_EQ(responses(), Indexes{3});
  EXPECT_EQ(queue_.next(SIZE_MAX).entries[0].index, LogIndex(4));
  queue_.applied(1);
  EXPECT_EQ(responses(), Indexes{4});
  EXPECT_TRUE(queue_.empty());
}

TEST_F(ApplyQueueTest, ColdEntries_AreReadyOnceTheirReadsAreDone) {
  machine_.cold = true;
  add(2);
  EXPECT_NE(queue_.prepare(machine_), nullptr);
  EXPECT_TRUE(queue_.reading());
  EXPECT_EQ(queue_.ready(), 0u);
  add(1);
  queue_.read_done();
  EXPECT_EQ(queue_.ready(), 2u) << "the third was not looked up";
  queue_.applied(2);
  EXPECT_NE(queue_.prepare(machine_), nullptr);
  EXPECT_EQ(machine_.asked_for, (std::vector<size_t>{2, 1}));
}

TEST_F(ApplyQueueTest, Commands_BeyondWhatWasLookedUp_AreNotReady) {
  machine_.at_once = 2;
  add(2, /*empty=*/true);
  add(3);
  EXPECT_EQ(queue_.prepare(machine_), nullptr);
  EXPECT_EQ(queue_.ready(), 4u) << "entries without a command need nothing";
  EXPECT_EQ(queue_.prepare(machine_), nullptr);
  EXPECT_EQ(machine_.asked_for.size(), 1u) << "it is known";
}

TEST_F(ApplyQueueTest, Clear_ForgetsWhatWasBegun_ButNotWhatIsApplied) {
  add(1);
  add(5);
  EXPECT_EQ(queue_.prepare(machine_), nullptr);
  queue_.applied(1);
  queue_.clear();
  EXPECT_TRUE(queue_.empty());
  EXPECT_EQ(queue_.ready(), 0u);
  EXPECT_EQ(responses(), Indexes{1});
}

}  // namespace
}  // namespace multiraft::host

// Which requests a replica accepts, and how many at a time.

#include <gmock/gmock.h>

#include "host/testing/one_group.h"
#include "raft/entry_checksum.h"

namespace multiraft::host::testing {
namespace {

using ::testing::HasSubstr;

class GroupAdmissionTest : public ReplicaTest {
 protected:
  /// Leads a group of three. The other members are silent, so nothing is committed.
  void lead(const AdmissionLimits& limits) {
    services_->limit(limits);
    create({1, 2, 3});
    group_->campaign_later(0);
    env_.advance(1);
    run();
    step(raft::MessageType::kPreVoteResp, 2, [&](raft::Message& m) { m.term = m.term + 1; });
    step(raft::MessageType::kVoteResp, 2, [](raft::Message&) {});
    ASSERT_EQ(group_->core().role(), raft::Role::kLeader);
  }
  void put(size_t bytes, uint64_t tenant = 0) {
    PendingWrite write;
    write.patience.tenant = tenant;
    write.command = SharedBytes::copy_of(std::string(bytes, 'w'));
    write.checksum = raft::payload_checksum(raft::group_checksum_seed(kGroup), write.command);
    write.deadline = services_->now() + 5 * env::kSecond;
    write.done = [this](const WriteResult& result) { answers_.push_back(result.status); };
    group_->write(std::move(write));
  }
  void acknowledge(uint64_t from, LogIndex index) {
    step(raft::MessageType::kAppResp, from, [&](raft::Message& m) { m.index = index; });
  }
  LogIndex last() const { return group_->core().last_index(); }

  std::vector<Status> answers_;
};

TEST_F(GroupAdmissionTest, WritesBeyondTheRoom_TheirPrefixIsProposed_TheRestWaits) {
  lead({.uncommitted_bytes_of_group = 1000});
  const LogIndex before = last();
  for (int i = 0; i < 5; ++i) put(400);
  run();
  EXPECT_EQ(last(), before + 2);
  EXPECT_TRUE(answers_.empty());
  acknowledge(2, last());
  run();
  EXPECT_EQ(answers_.size(), 2u);
  EXPECT_EQ(last(), before + 4);
  acknowledge(3, last());
  run();
  acknowledge(3, last());
  run();
  EXPECT_EQ(last(), before + 5);
  EXPECT_EQ(answers_.size(), 5u);
  for (const Status& answer : answers_) EXPECT_TRUE(answer) << answer.to_string();
}

TEST_F(GroupAdmissionTest, AWriteLargerThanTheRoom_EntersWhereNothingIsUncommitted) {
  lead({.uncommitted_bytes_of_group = 1000});
  acknowledge(2, last());
  const LogIndex before = last();
  put(5000);
  put(10);
  run();
  EXPECT_EQ(last(), before + 1);
  acknowledge(2, last());
  run();
  EXPECT_EQ(last(), before + 2);
}

TEST_F(GroupAdmissionTest, TooManyThatWait_AreRefusedAtOnce) {
  lead({.writes_of_group = 3});
  for (int i = 0; i < 4; ++i) put(10);
  ASSERT_EQ(answers_.size(), 1u);
  EXPECT_EQ(answers_[0].code(), StatusCode::kOverloaded);
  EXPECT_THAT(answers_[0].message(), HasSubstr("try again"));
  run();
  acknowledge(2, last());
  run();
  EXPECT_EQ(answers_.size(), 4u);
  EXPECT_EQ(services_->admission().load().writes, 0u);
  put(10);
  EXPECT_EQ(answers_.size(), 4u);
}

TEST_F(GroupAdmissionTest, Reads_AreRefusedBeyondTheLimit_AndCountedUntilTheirAnswer) {
  lead({.reads_of_group = 2});
  int refused = 0;
  for (int i = 0; i < 3; ++i) {
    PendingRead read;
    read.deadline = services_->now() + env::kSecond;
    read.done = [&](const ReadPermit& permit) {
      refused += permit.status.code() == StatusCode::kOverloaded ? 1 : 0;
    };
    group_->read(ReadMode::kLinearizable, std::move(read));
  }
  EXPECT_EQ(refused, 1);
  run();
  EXPECT_EQ(services_->admission().load().reads, 2u);
  pass(2 * env::kSecond);
  EXPECT_EQ(services_->admission().load().reads, 0u);
}

TEST_F(GroupAdmissionTest, ATurn_ProposesNoMoreThanItsPart) {
  lead({});
  const size_t bytes = limits::kProposalBytesPerGroupAndTurnMax / 4;
  const LogIndex before = last();
  for (int i = 0; i < 6; ++i) put(bytes);
  services_->turn_budget().begin_turn();
  group_->begin_turn();
  EXPECT_EQ(last(), before + 4);
  services_->turn_budget().begin_turn();
  group_->begin_turn();
  EXPECT_EQ(last(), before + 6);
}

}  // namespace
TEST_F(GroupAdmissionTest, WritesThatWouldWaitForSeconds_AreRefusedAtOnce) {
  options_.compaction.bytes = SIZE_MAX;  // The log is not shortened here.
  lead({});
  acknowledge(2, last());
  run();
  // A member accepts 256 KiB per second. The request timeout is five seconds.
  put(256 * limits::kKiB);
  run();
  env_.advance(env::kSecond);
  acknowledge(2, last());
  run();
  ASSERT_EQ(answers_.size(), 1u);
  EXPECT_TRUE(answers_[0]);
  for (int i = 0; i < 4; ++i) put(256 * limits::kKiB);
  EXPECT_EQ(answers_.size(), 1u);
  put(256 * limits::kKiB);
  ASSERT_EQ(answers_.size(), 2u);
  EXPECT_EQ(answers_[1].code(), StatusCode::kOverloaded);
  EXPECT_THAT(answers_[1].message(), HasSubstr("try again"));
  run();
  acknowledge(2, last());  // Now the member is fast.
  run();
  EXPECT_EQ(answers_.size(), 6u);
  put(256 * limits::kKiB);
  EXPECT_EQ(answers_.size(), 6u);
}

TEST_F(GroupAdmissionTest, Backlog_RefusesAQuietTenant_OnlyIfItsWriteWouldTimeOut) {
  options_.compaction.bytes = SIZE_MAX;
  lead({});
  acknowledge(2, last());
  run();
  put(256 * limits::kKiB);  // As above, this takes a second.
  run();
  env_.advance(env::kSecond);
  acknowledge(2, last());
  run();
  const uint64_t greedy = 1;
  for (int i = 0; i < 4; ++i) put(256 * limits::kKiB, greedy);
  put(10, greedy);
  ASSERT_EQ(answers_.size(), 2u);
  uint64_t quiet = greedy;
  put(10, ++quiet);
  EXPECT_EQ(answers_.size(), 2u);
  while (answers_.size() == 2 && quiet < 100) put(16 * limits::kKiB, ++quiet);
  EXPECT_EQ(answers_.back().code(), StatusCode::kOverloaded);
  EXPECT_NEAR(static_cast<double>(services_->admission().load().write_bytes),
              5 * 256 * limits::kKiB, 16 * limits::kKiB);
}

TEST_F(GroupAdmissionTest, Read_OfAReplicaWithoutItsState_IsForOthersToServe) {
  create({});  // The replica waits for its first snapshot.
  EXPECT_TRUE(group_->unfilled());
  for (const ReadMode mode : {ReadMode::kLinearizable, ReadMode::kLocal}) {
    StatusCode code = StatusCode::kOk;
    PendingRead read;
    read.deadline = services_->now() + env::kSecond;
    read.done = [&](const ReadPermit& permit) { code = permit.status.code(); };
    group_->read(mode, std::move(read));
    EXPECT_EQ(code, StatusCode::kNotFound);
  }
}

TEST_F(GroupAdmissionTest, AppliedWrite_ThatTheEngineNeverCommits_EndsAtItsDeadline) {
  create({1});
  std::optional<StatusCode> answer;
  PendingWrite write;
  write.command = SharedBytes::copy_of("w");
  write.checksum = raft::payload_checksum(raft::group_checksum_seed(kGroup), write.command);
  write.deadline = services_->now() + env::kSecond;
  write.done = [&](const WriteResult& result) { answer = result.status.code(); };
  group_->write(std::move(write));
  group_->begin_turn();
  group_->process_ready();
  log_->flush();
  env_.run_until_idle();
  group_->process_ready();
  ASSERT_TRUE(group_->begin_apply());
  size_t bytes_left = SIZE_MAX;
  group_->apply(bytes_left);
  EXPECT_FALSE(answer);
  env_.advance(env::kSecond);
  group_->tick();
  EXPECT_EQ(answer, StatusCode::kUnknownOutcome);
}

TEST_F(GroupAdmissionTest, FirstRead_OfTheNextLife_HasAnotherId) {  // trap 15
  const auto id_of_a_read = [this] {
    step(raft::MessageType::kHeartbeat, 2, [](raft::Message& message) { message.term = Term(2); });
    PendingRead read;
    read.deadline = services_->now() + env::kSecond;
    read.done = [](const ReadPermit&) {};
    group_->read(ReadMode::kLinearizable, std::move(read));
    run();
    EXPECT_EQ(services_->sent.back().type, raft::MessageType::kReadIndex);
    return services_->sent.back().read_id;
  };
  create({1, 2, 3});
  const auto before = id_of_a_read();
  ASSERT_TRUE(start_again());
  EXPECT_NE(id_of_a_read(), before);
}

}  // namespace multiraft::host::testing

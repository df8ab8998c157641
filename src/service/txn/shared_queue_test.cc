// The order in which the queue admits shared locks, readers and reservations.

#include <gtest/gtest.h>

#include <map>
#include <string>

#include "admission/testing/callers.h"
#include "env/sim/sim_environment.h"
#include "kv/testing/keyspace_ranges.h"
#include "service/txn/lock_queue.h"

namespace multiraft::service {
namespace {

using kv::LockMode;

kv::Operation use_of(std::string_view key, LockMode mode) {
  if (mode == LockMode::kRead) return {kv::Operation::Kind::kGet, key};
  if (mode == LockMode::kWrite) return {kv::Operation::Kind::kPut, key, "1"};
  return {.kind = kv::Operation::Kind::kAdd, .key = key, .by = 1, .hides_sum = true};
}

/// One range. Requests have names, and a proposal takes a millisecond.
class SharedQueueTest : public ::testing::Test {
 protected:
  void lock(char name, kv::Transaction part, uint64_t reservation = 0, bool waits = true) {
    const kv::Step step{.kind = kv::Step::Kind::kLock,
                        .id = id_of(name),
                        .waits = waits,
                        .part = std::move(part),
                        .shares = true,
                        .fails_early = true};
    write(name, kv::encode_step(step), reservation);
  }
  void lock(char name, LockMode mode) { lock(name, {{}, {use_of("k", mode)}, {}}); }
  void write(char name, SharedBytes command, uint64_t reservation = 0) {
    executor_->run_and_wait([&] {
      queue_.write(
          account_, range_, ranges_["k"].reader(), std::move(command),
          [this, name](const host::WriteResult& result) {
            outcomes_[name] = *kv::decode_outcome(result.result, {});
            ended_ += name;
          },
          reservation);
    });
    env_.advance(1);
  }
  /// A reservation has its name as its id.
  void take_turn(char name, kv::Selector keys, uint32_t hold_ms = 0, NodeId coordinator = {}) {
    const Reservation reservation{hold_ms != 0 ? static_cast<uint64_t>(name) : 0, hold_ms, 0,
                                  coordinator};
    executor_->run_and_wait([&] {
      queue_.take_turn(account_, range_, ranges_["k"].reader(),
                       std::make_shared<std::vector<kv::Selector>>(1, std::move(keys)), reservation,
                       [this, name](const Result<uint64_t>& turn) {
                         turns_[name] = turn ? *turn : 0;
                         ended_ += turns_[name] != 0 ? name : '-';
                       });
    });
    env_.advance(1);
  }
  void reserve(char name, uint32_t ms = 500) {
    take_turn(name, {"k", {}, 1, 0, LockMode::kWrite}, ms);
  }
  /// Its coordinator goes on to queue for other ranges.
  void reserve_first_part(char name) {
    take_turn(name, {"k", {}, 1, 0, LockMode::kWrite}, Reservation::kHoldMsMax, NodeId(2));
  }
  void end_turn(char name, uint32_t after_ms = 0) {
    executor_->run_and_wait([&] { queue_.end_turn(range_, turns_.at(name), after_ms); });
  }
  void finish(std::string_view names) {
    for (const char name : names) {
      const kv::TxnPart part{"a", "z", outcomes_.at(name).revision};
      ranges_.run("k", kv::encode_step({.kind = kv::Step::Kind::kFinish,
                                        .id = id_of(name),
                                        .decision = {true, {part}}}));
    }
  }
  /// The requests that have ended or got their turn since the last call.
  std::string next(int64_t ms = 5) {
    env_.advance(ms * env::kMillisecond);
    return std::exchange(ended_, {});
  }
  static kv::TxnId id_of(char name) { return {std::string(1, name), kv::Revision(1)}; }

  std::string ended_;
  std::map<char, kv::Outcome> outcomes_;
  std::map<char, uint64_t> turns_;
  size_t entries_ = 0;
  bool has_other_leader_ = false;
  env::SimEnvironment env_;
  std::unique_ptr<env::Executor> executor_ = env_.start_executor("worker");
  kv::TxnTables tables_;
  kv::testing::KeyspaceRanges ranges_{kv::testing::EngineKind::kMemory,
                                      {nullptr, nullptr, &tables_}};
  const GroupId range_ = ranges_.id_of("k");
  LockQueue queue_{
      *executor_,
      env_.clock(),
      std::make_shared<LockBudget>(tables_, limits::kMiB),
      [this](const admission::Account&, GroupId, SharedBytes command, LockQueue::Written done) {
        EXPECT_TRUE(queue_.admits(range_, command));
        executor_->run_at(env_.clock().now() + env::kMillisecond + static_cast<int64_t>(++entries_),
                          [this, command, done = std::move(done)]() mutable {
                            host::WriteResult result;
                            result.result = kv::encode_outcome(ranges_.run("k", command), {});
                            done(result);
                          });
      },
      [](NodeId, env::MonotonicTime) { return false; },
      nullptr,
      [this](GroupId) { return has_other_leader_; }};
  const admission::Account account_ = admission::testing::new_account();
};

TEST_F(SharedQueueTest, WaitingTurn_LeavesAFormerLeader) {
  lock('a', LockMode::kWrite);
  EXPECT_EQ(next(), "a");
  reserve('b');
  EXPECT_EQ(next(100), "");
  has_other_leader_ = true;
  EXPECT_EQ(next(100), "-");
}

TEST_F(SharedQueueTest, CompatibleNeighbours_GoTogether_ButPassNoWaiter) {
  for (const char name : {'a', 'b'}) lock(name, LockMode::kRead);
  for (const char name : {'c', 'd'}) lock(name, LockMode::kAdd);
  lock('e', LockMode::kWrite);
  lock('f', LockMode::kRead);
  for (const std::string_view group : {"ab", "cd", "e", "f"}) {
    EXPECT_EQ(next(), group);
    finish(group);
  }
  EXPECT_EQ(entries_, 6U);
}

TEST_F(SharedQueueTest, ReaderAndExpiryOfABusyCounter_GetTheirTurns) {
  lock('a', LockMode::kAdd);
  take_turn('r', {"k"});
  lock('b', LockMode::kAdd);
  write('x', kv::encode_expire({{kv::WallTime(1), "k"}}));
  lock('c', LockMode::kAdd);
  EXPECT_EQ(next(), "a");
  finish("a");
  EXPECT_EQ(next(200), "r");
  end_turn('r');
  EXPECT_EQ(next(), "b");
  finish("b");
  EXPECT_EQ(next(), "xc");
}

TEST_F(SharedQueueTest, OverlappingCounts_Share_AndAWriterWithinThemIsNotStarved) {
  lock('a', {{kv::count_compare("b", "m", 0)}, {}, {}});
  lock('b', {{kv::count_compare("f", "x", 0)}, {}, {}});
  lock('w', LockMode::kWrite);
  lock('c', {{kv::count_compare("c", "n", 1)}, {}, {}});
  EXPECT_EQ(next(), "ab");
  finish("ab");
  EXPECT_EQ(next(), "w");
  finish("w");
  EXPECT_EQ(next(), "c");
}

TEST_F(SharedQueueTest, AddWithoutRoom_WaitsForTheCounterAlone) {
  ranges_.run("k", kv::encode_put("k", std::to_string(INT64_MAX - 1)));
  for (const char name : {'a', 'b'}) lock(name, LockMode::kAdd);
  EXPECT_EQ(next(100), "a");
  finish("a");
  EXPECT_EQ(next(), "b");
  EXPECT_EQ(entries_, 3U);
}

TEST_F(SharedQueueTest, StaleTransactions_LeaveWithoutATurn) {
  const kv::Revision read = ranges_.run("k", kv::encode_put("k", "0")).revision;
  kv::Transaction change{
      {{kv::Compare::Kind::kRevision, "k", read}}, {use_of("k", LockMode::kWrite)}, {}};
  lock('a', change);
  lock('b', LockMode::kWrite);
  lock('c', change);
  write('d', kv::encode_transaction(change));
  change.token = "token";
  write('e', kv::with_stamp(kv::encode_transaction(change), {kv::WallTime(1'000)}));
  EXPECT_EQ(next(), "a");
  finish("a");
  EXPECT_EQ(next(), "cdbe");
  EXPECT_EQ(outcomes_['c'].code, kv::ResultCode::kConditionFailed);
  EXPECT_EQ(outcomes_['c'].revision.value, static_cast<uint64_t>(Refutation::kCertain));
  for (const char name : {'d', 'e'}) {
    EXPECT_EQ(outcomes_[name].code, kv::ResultCode::kApplied);
    EXPECT_FALSE(outcomes_[name].succeeded);
  }
  EXPECT_EQ(entries_, 3U);
}

TEST_F(SharedQueueTest, ComparisonThatALockMakesTrue_Waits) {
  ranges_.run("k", kv::encode_put("k", "0"));
  lock('a', LockMode::kWrite);
  EXPECT_EQ(next(), "a");
  lock('b', {{{kv::Compare::Kind::kRevision, "k", outcomes_['a'].revision}}, {}, {}});
  EXPECT_EQ(next(100), "");
  finish("a");
  EXPECT_EQ(next(), "b");
  EXPECT_TRUE(outcomes_['b'].succeeded);
}

TEST_F(SharedQueueTest, Commit_TakesThePlaceOfItsReservation_AndOthersPassAllButTheNext) {
  for (const char name : {'a', 'b', 'c'}) reserve(name);
  EXPECT_EQ(next(), "a");
  EXPECT_FALSE(queue_.admits(range_, kv::encode_put("k", "v")));
  EXPECT_FALSE(queue_.admits(range_, kv::encode_delete_range("j", "l")));
  EXPECT_TRUE(queue_.admits(range_, kv::encode_put("l", "v")));
  for (const char name : {'p', 'q'}) write(name, kv::encode_put("k", "v"));
  lock('A', {{}, {use_of("j", LockMode::kWrite), use_of("k", LockMode::kWrite)}, {}}, 'a', false);
  EXPECT_EQ(next(), "A");
  finish("A");
  EXPECT_EQ(next(), "b");
  end_turn('b');
  EXPECT_EQ(next(), "pqc");
  end_turn('c');
  EXPECT_FALSE(queue_.has_reservations(range_));
}

TEST_F(SharedQueueTest, ReservationsOfAStalledClient_DelayOthersOnlyForTheirShare) {
  for (char name = 'a'; name < 'u'; ++name) reserve(name);
  EXPECT_EQ(next(450), "a");
  EXPECT_EQ(next(3'500), "bcde" + std::string(15, '-'));
  EXPECT_FALSE(queue_.has_reservations(range_));
  next(1'000);
  reserve('z');
  EXPECT_EQ(next(), "z");
}

TEST_F(SharedQueueTest, ReservationsThatEndWhileTheyQueueElsewhere_UseUpTheirShare) {
  for (const char name : {'a', 'b', 'c', 'd'}) reserve_first_part(name);
  EXPECT_EQ(next(2'500), "a---");
}

TEST_F(SharedQueueTest, UnusedReservations_AreChargedForTheirWaitInOtherRanges) {
  for (const char name : {'a', 'b', 'c', 'd'}) reserve_first_part(name);
  std::string granted;
  for (const char name : {'a', 'b'}) {
    granted += next(1'800);
    end_turn(name, 1);
  }
  EXPECT_EQ(granted + next(100), "ab--");
}

TEST_F(SharedQueueTest, ReadersThatReserveTogether_WasteTheirTimeOnce_AndOnlyTheirOwnShare) {
  const auto read_until = [&](int64_t ms) {
    for (char name = 'a'; name < 'u'; ++name) take_turn(name, {"k"}, 2'000);
    write('W', kv::encode_put("k", "v"));
    const std::string granted = next(ms);
    for (char name = 'a'; name < 'u'; ++name) end_turn(name);
    next();
    return granted.find('-') == std::string::npos;
  };
  EXPECT_TRUE(read_until(1'500));
  EXPECT_TRUE(read_until(1'900));
  take_turn('x', {"k"}, 100);
  take_turn('y', {"l"}, 100);
  reserve('z');
  EXPECT_EQ(next(), "-yz");
}

TEST_F(SharedQueueTest, StepWhoseTransactionHasLocks_GivesWayToALongReservation) {
  reserve('r', 2'000);
  lock('a', LockMode::kWrite);
  EXPECT_EQ(next(150), "r");
  EXPECT_EQ(next(150), "a");
  EXPECT_EQ(outcomes_['a'].code, kv::ResultCode::kLocked);
}

TEST_F(SharedQueueTest, StepThatWaitsForLocks_DoesNotGiveWayToAReservationBehindIt) {
  lock('a', LockMode::kWrite);
  lock('b', LockMode::kWrite);
  reserve('r', 2'000);
  next(400);
  EXPECT_FALSE(outcomes_.contains('b'));
}

TEST_F(SharedQueueTest, ReaderOfACounterWithAStuckAdd_KeepsNoOtherAddWaiting) {
  lock('a', LockMode::kAdd);
  EXPECT_EQ(next(), "a");
  take_turn('r', {"k"});
  lock('b', LockMode::kAdd);
  EXPECT_EQ(next(), "");
  ranges_["k"].reader()->transactions()->set_stuck({{id_of('a'), GroupId(9)}});
  EXPECT_EQ(next(100), "-b");
  take_turn('s', {"k"});
  lock('c', LockMode::kAdd);
  EXPECT_EQ(next(), "-c");
  finish("abc");
  take_turn('t', {"k"});
  EXPECT_EQ(next(), "t");
}

TEST_F(SharedQueueTest, StuckSpanLock_RefusesOnlyWhatItKeepsOut) {
  lock('a', {{kv::count_compare("j", "l", 0)}, {}, {}});
  EXPECT_EQ(next(), "a");
  ranges_["k"].reader()->transactions()->set_stuck({{id_of('a'), GroupId(9)}});
  reserve('r');
  lock('b', LockMode::kRead);
  take_turn('s', {"l", {}, 1, 0, LockMode::kWrite}, 500);
  EXPECT_EQ(next(), "-sb");
}

TEST_F(SharedQueueTest, LockThatMustNotWait_WaitsBrieflyForTheTurnOfARead) {
  const auto try_lock = [this](char name) {
    lock(name, {{}, {use_of("k", LockMode::kWrite)}, {}}, 0, /*waits=*/false);
  };
  try_lock('a');
  EXPECT_EQ(next(), "a");
  finish("a");
  take_turn('r', {"k"});
  try_lock('b');
  EXPECT_EQ(next(1), "r");
  EXPECT_EQ(next(100), "b");
  EXPECT_EQ(outcomes_['b'].code, kv::ResultCode::kLocked);
  try_lock('c');
  end_turn('r');
  EXPECT_EQ(next(), "c");
  EXPECT_EQ(outcomes_['c'].code, kv::ResultCode::kApplied);
}

TEST_F(SharedQueueTest, LocksThatHaveYieldedToASpan_GoOnTogether) {
  lock('a', LockMode::kWrite);
  EXPECT_EQ(next(), "a");
  take_turn('r', {"c", "z"});
  lock('b', {{}, {use_of("m", LockMode::kWrite)}, {}});
  lock('c', {{}, {use_of("n", LockMode::kWrite)}, {}});
  finish("a");
  EXPECT_EQ(next(), "r");
  end_turn('r');
  env_.advance(env::kMillisecond / 2);
  EXPECT_EQ(next(1), "bc");
}

TEST_F(SharedQueueTest, OnlyLockOfAShortAttempt_WaitsBriefly_IfItIsTheFirstInLine) {
  const auto lock_with_ticket = [this](char name) {
    write(name,
          kv::encode_step({.kind = kv::Step::Kind::kLock,
                           .id = {std::string(1, name), kv::Revision(kv::TxnId::kTicketBit | 1)},
                           .waits = true,
                           .part = {{}, {use_of("k", LockMode::kWrite)}, {}},
                           .shares = true}));
  };
  lock('a', LockMode::kWrite);
  EXPECT_EQ(next(), "a");
  for (const char name : {'b', 'c'}) lock_with_ticket(name);
  EXPECT_EQ(next(1), "c");
  EXPECT_EQ(next(100), "b");
  for (const char name : {'b', 'c'}) EXPECT_EQ(outcomes_[name].code, kv::ResultCode::kLocked);
  lock_with_ticket('d');
  finish("a");
  EXPECT_EQ(next(), "d");
  EXPECT_EQ(outcomes_['d'].code, kv::ResultCode::kApplied);
}

TEST_F(SharedQueueTest, PassingReservations_ShareTheirTurn_AndKeepOutOnlyLocks) {
  lock('a', LockMode::kWrite);
  for (const char name : {'p', 'q'}) take_turn(name, {"k", {}, 1, 0, LockMode::kPassing}, 500);
  EXPECT_EQ(next(), "a");
  finish("a");
  EXPECT_EQ(next(), "pq");
  lock('b', LockMode::kWrite);
  lock('c', {{}, {use_of("k", LockMode::kWrite)}, {}}, 0, /*waits=*/false);
  write('w', kv::encode_put("k", "1"));
  EXPECT_EQ(next(), "c");
  EXPECT_EQ(outcomes_['c'].code, kv::ResultCode::kLocked);
  EXPECT_EQ(outcomes_['c'].results.at(0).value.view(), "k");
  EXPECT_TRUE(queue_.admits(range_, kv::encode_put("k", "1")));
  for (const char name : {'p', 'q'}) write(name, kv::encode_put("k", "2"), turns_.at(name));
  EXPECT_EQ(next(), "pqb");
}

}  // namespace
}  // namespace multiraft::service

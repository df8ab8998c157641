// Transfers between accounts and audits, while commands are lost, repeated and late,
// coordinators die, and ranges split, merge and move.

#include <gtest/gtest.h>

#include <algorithm>
#include <map>
#include <numeric>
#include <set>
#include <string>
#include <vector>

#include "keyspace/testing/faulty_ranges.h"
#include "kv/counter.h"

namespace multiraft::keyspace {
namespace {

using kv::testing::EngineKind;
using Op = kv::Operation::Kind;
using Answer = Routed<service::WriteAnswer>;

constexpr int kBalance = 1'000;
const std::vector<std::string> kAccounts = {"a", "b", "c", "d", "e"};

/// A value is a balance and the number of the transfer that has written it.
class Bank : kv::ChangeObserver {
 public:
  Bank(EngineKind kind, uint64_t seed) : world(kind, seed, *this) {
    for (const std::string& key : kAccounts) {
      known_[key] = std::to_string(kBalance) + "/0";
      world.ranges.run(key, kv::encode_put(key, known_[key]));
    }
  }

  /// Runs `task` again and again, with pauses of up to `pause_ns`.
  void repeat(int64_t pause_ns, const std::function<void()>& task) {
    if (!is_open_) return;
    task();
    world.after(static_cast<int64_t>(world.random.below(static_cast<uint64_t>(pause_ns))),
                [this, pause_ns, task] { repeat(pause_ns, task); });
  }
  void run(int64_t ns, Task start) {
    world.executor->post(std::move(start));
    world.env.advance(ns);
    is_open_ = false;
    world.faults = 0;
    world.env.advance(40 * env::kSecond);
    EXPECT_FALSE(world.ranges.has_transactions());
    EXPECT_EQ(sum_of("", ""), kTotal);
    for (const auto& [number, expected] : expected_writes_)
      EXPECT_EQ(writes_[number], expected) << number;
    for (const auto& [number, count] : writes_)
      EXPECT_TRUE(number == 0 || count % 2 == 0) << number;
  }

  void transfer() {
    const size_t from = world.random.below(kAccounts.size());
    const size_t to = (from + world.random.between(1, kAccounts.size() - 1)) % kAccounts.size();
    const int number = ++last_number_;
    Transfer order{number, {kAccounts[from], kAccounts[to]}, {}, {}, {}};
    for (size_t i = 0; i < 2; ++i) {
      order.before[i] = known_[order.keys[i]];
      order.after[i] = std::to_string(std::stoi(order.before[i]) + (i == 0 ? -number : number)) +
                       "/" + std::to_string(number);
    }
    if (world.random.chance(0.5)) order.token = std::to_string(number);
    send(order);
    // A client that loses its patience.
    if (!order.token.empty()) world.after(env::kMillisecond, [this, order] { send(order); });
  }

  /// With an idempotency key, it takes locks.
  void audit(std::string_view token = {}) {
    kv::Transaction all;
    all.token = token;
    for (const std::string& key : kAccounts) all.then.push_back({Op::kGet, key});
    world.coordinator.router.transact(world.coordinator.router.local_caller(), all,
                                      [this](const Answer& answer) {
                                        if (!answer.is_ok()) return;
                                        int sum = 0;
                                        for (const auto& result : answer.value().outcome.results)
                                          sum += std::stoi(std::string(result.value.view()));
                                        EXPECT_EQ(sum, kTotal);
                                        ++audits;
                                      });
  }

  void reshape() {
    const std::string& key = kAccounts[world.random.between(1, kAccounts.size() - 1)];
    if (world.random.chance(0.2)) return world.ranges.move(key);
    if (world.ranges.descriptor(key).start != key) return world.ranges.split(key);
    if (world.random.chance(0.5)) world.ranges.merge(key);
  }

  /// Sends the request again whenever it is answered, and counts the answers.
  void loop(const kv::Transaction& transaction, int& answers) {
    world.coordinator.router.transact(world.coordinator.router.local_caller(), transaction,
                                      [this, transaction, &answers](const Answer& answer) {
                                        EXPECT_TRUE(answer.is_ok()) << answer.error().detail;
                                        ++answers;
                                        if (is_open_) loop(transaction, answers);
                                      });
  }

  int transfers = 0;
  int audits = 0;

 private:
  static constexpr int kTotal = 5 * kBalance;
  struct Transfer {
    int number;
    std::array<std::string, 2> keys;
    std::array<std::string, 2> before;
    std::array<std::string, 2> after;
    std::string token;
  };

  void send(const Transfer& order) {
    kv::Transaction transaction;
    transaction.token = order.token;
    if (order.number % 4 == 0) {
      transaction.compares.push_back(kv::count_compare("b", "e", 3));
    }
    for (size_t i = 0; i < 2; ++i) {
      transaction.compares.push_back(
          {kv::Compare::Kind::kValue, order.keys[i], {}, order.before[i]});
      transaction.then.push_back({Op::kPut, order.keys[i], order.after[i]});
      transaction.otherwise.push_back({Op::kGet, order.keys[i]});
    }
    world.coordinator.router.transact(
        world.coordinator.router.local_caller(), transaction, [this, order](const Answer& answer) {
          if (!answer.is_ok()) {
            const bool is_certain = answer.error().code != StatusCode::kUnknownOutcome;
            if (is_certain && order.token.empty()) expected_writes_.emplace_back(order.number, 0);
            return;
          }
          const kv::Outcome& outcome = answer.value().outcome;
          ASSERT_EQ(outcome.results.size(), 2U);
          expected_writes_.emplace_back(order.number, outcome.succeeded ? 2 : 0);
          transfers += outcome.succeeded ? 1 : 0;
          for (size_t i = 0; i < 2; ++i) {
            known_[order.keys[i]] =
                outcome.succeeded ? order.after[i] : outcome.results[i].value.view();
          }
        });
  }

  int sum_of(const std::string& start, const std::string& end) {
    int sum = 0;
    for (const std::string& key : kAccounts) {
      if (key < start || (!end.empty() && key >= end)) continue;
      sum += std::stoi(std::string((*world.ranges[key].get(key))->value.view()));
    }
    return sum;
  }

  bool wants(GroupId) override { return true; }
  void committed(GroupId, kv::Revision after, kv::Revision,
                 std::span<const kv::Change> changes) override {
    for (const kv::Change& change : changes) {
      EXPECT_GT(change.revision, after);
      const size_t slash = change.value.find('/');
      if (slash != std::string_view::npos)
        ++writes_[std::stoi(std::string(change.value.substr(slash + 1)))];
    }
  }
  void replaced(GroupId, kv::Revision) override {}
  void divided(GroupId, kv::Revision, GroupId, const kv::RangeDescriptor&) override {}
  void absorbed(GroupId, kv::Revision, GroupId, const kv::RangeDescriptor&, kv::Revision) override {
  }
  void closed(GroupId) override {}

  bool is_open_ = true;
  int last_number_ = 0;
  std::map<std::string, std::string> known_;
  std::map<int, int> writes_;  ///< By the number of the transfer.
  std::vector<std::pair<int, int>> expected_writes_;

 public:
  FaultyRanges world;
};

void run_seeds(EngineKind kind, uint64_t seeds) {
  std::array<uint64_t, 3> counts{};
  for (uint64_t seed = 1; seed <= seeds && !::testing::Test::HasFailure(); ++seed) {
    SCOPED_TRACE("seed " + std::to_string(seed));
    Bank bank(kind, seed);
    bank.world.faults = seed % 2 == 0 ? 0.04 : 0.005;
    const int64_t pace = seed % 2 == 0 ? 400 * env::kMillisecond : 20 * env::kMillisecond;
    bank.run(40 * pace, [&] {
      bank.repeat(pace, [&] { bank.transfer(); });
      bank.repeat(5 * pace, [&] { bank.audit(); });
      bank.repeat(4 * pace, [&] { bank.reshape(); });
    });
    counts[0] += static_cast<uint64_t>(bank.transfers);
    counts[1] += static_cast<uint64_t>(bank.audits);
    counts[2] += bank.world.swept.swept;
  }
  for (const uint64_t count : counts) EXPECT_GE(count, seeds);
}

TEST(TransactionModel, UnderFaults_KeepsTheTotal) { run_seeds(EngineKind::kMemory, 240); }
TEST(TransactionModel, UnderFaultsInRocksDb_KeepsTheTotal) { run_seeds(EngineKind::kRocks, 4); }

// Each order renews a session and counts in "v" and "z". Only the sessions "u" and "y" exist.
TEST(TransactionModel, StrictPutsUnderFaults_FailAsAWhole_OnlyForAMissingKey) {
  std::array<int, 2> answers{};
  for (uint64_t seed = 1; seed <= 60 && !HasFailure(); ++seed) {
    SCOPED_TRACE("seed " + std::to_string(seed));
    Bank bank(EngineKind::kMemory, seed);
    FaultyRanges& world = bank.world;
    for (const char* key : {"u", "y"}) world.ranges.run(key, kv::encode_put(key, "session"));
    for (const char* key : {"v", "z"}) world.ranges.run(key, kv::encode_put(key, "0"));
    world.faults = seed % 2 == 0 ? 0.04 : 0.005;
    int sent = 0;
    std::set<int> applied;
    std::set<int> possible;
    const auto send = [&](int number, size_t session, bool has_token) {
      const std::array<std::string_view, 4> sessions = {"u", "y", "t", "x"};
      const bool exists = session < 2;
      const std::string token = has_token ? std::to_string(number) : "";
      kv::Transaction order{{}, {{Op::kAdd, "v", {}, 0, 1}, {Op::kAdd, "z", {}, 0, 1}}, {}, token};
      order.then[1].hides_sum = number % 2 == 0;
      order.then.push_back({.kind = Op::kPut,
                            .key = sessions[session],
                            .value = "renewed",
                            .keeps_ttl = true,
                            .is_strict = true});
      if (exists) possible.insert(number);
      world.coordinator.router.transact(
          world.coordinator.router.local_caller(), order,
          [&, number, exists](const Answer& answer) {
            if (!answer.is_ok()) return;
            const kv::Outcome& outcome = answer.value().outcome;
            ++answers[exists ? 1 : 0];
            ASSERT_EQ(outcome.code, exists ? kv::ResultCode::kApplied : kv::ResultCode::kAddFailed);
            if (exists) {
              applied.insert(number);
              return;
            }
            const auto failure = kv::operation_failure_of(outcome);
            ASSERT_TRUE(failure);
            EXPECT_EQ(failure->position, 2U);
            EXPECT_EQ(failure->reason(), "precondition_failed");
          });
    };
    bank.run(4 * env::kSecond, [&] {
      bank.repeat(200 * env::kMillisecond, [&] {
        const int number = ++sent;
        const size_t session = world.random.below(4);
        const bool has_token = world.random.chance(0.6);
        send(number, session, has_token);
        if (!has_token) return;
        world.after(number % 3 == 0 ? env::kSecond : env::kMillisecond,
                    [&, number, session] { send(number, session, true); });
      });
      bank.repeat(env::kSecond, [&] {
        const std::string key = world.random.chance(0.5) ? "w" : "z";
        if (world.ranges.descriptor(key).start != key) return world.ranges.split(key);
        world.ranges.merge(key);
      });
    });
    const auto count = [&](std::string_view key) {
      return std::stoul(std::string((*world.ranges[key].get(key))->value.view()));
    };
    EXPECT_EQ(count("v"), count("z"));
    EXPECT_GE(count("v"), applied.size());
    EXPECT_LE(count("v"), possible.size());
    for (const char* key : {"t", "x"}) EXPECT_FALSE(world.ranges[key].get(key)->has_value());
  }
  for (const int count : answers) EXPECT_GE(count, 60);
}

TEST(TransactionModel, FenceOfAnEarlierRelease_IsLifted) {
  Bank bank(EngineKind::kMemory, 1);
  bank.world.ranges.split("c");
  for (const char* key : {"a", "c"}) {
    bank.world.ranges.run(key, kv::encode_step({.kind = kv::Step::Kind::kCut, .id = {key, {}}}));
  }
  ASSERT_TRUE(bank.world.ranges.has_transactions());
  bank.run(5 * env::kSecond, [&] { bank.world.after(4 * env::kSecond, [&] { bank.transfer(); }); });
  EXPECT_GE(bank.transfers, 1);
}

TEST(TransactionModel, RangeThatIsDownForLong_StillGetsItsPart) {
  Bank bank(EngineKind::kMemory, 1);
  for (const char* border : {"b", "c", "d", "e"}) bank.world.ranges.split(border);
  bool is_down = true;
  bank.world.refuses = [&](const SharedBytes& command) {
    return is_down && kv::step_kind(command) == kv::Step::Kind::kFinish;
  };
  bank.run(20 * env::kSecond, [&] {
    bank.transfer();
    bank.world.after(15 * env::kSecond, [&] { is_down = false; });
  });
  EXPECT_GE(bank.transfers, 1);
}

TEST(TransactionModel, CommitThatIsForgottenBeforeItsAnswer_StaysUnknown) {
  Bank bank(EngineKind::kMemory, 1);
  bank.world.ranges.split("w");
  bank.world.unanswered = kv::Step::Kind::kCommit;
  bank.world.suspects_coordinator = true;
  StatusCode code = StatusCode::kOk;
  bank.run(3 * env::kSecond, [&] {
    bank.world.coordinator.router.transact(bank.world.coordinator.router.local_caller(),
                                           {{}, {{Op::kPut, "v", "1"}, {Op::kPut, "z", "1"}}, {}},
                                           [&](const Answer& answer) {
                                             if (!answer.is_ok()) code = answer.error().code;
                                           });
  });
  EXPECT_EQ(code, StatusCode::kUnknownOutcome);
  EXPECT_TRUE(bank.world.ranges["z"].get("z")->has_value());
}

TEST(TransactionModel, DeadCoordinator_WithManyWaitingSteps_FreesTheKeyAtOneSweep) {
  Bank bank(EngineKind::kMemory, 1);
  bank.world.ranges.split("w");
  bank.world.coordinator_is_dead = true;
  bool is_written = false;
  bank.run(env::kSecond, [&] {
    for (int i = 0; i < 8; ++i) {
      bank.world.coordinator.router.transact(bank.world.coordinator.router.local_caller(),
                                             {{}, {{Op::kPut, "v", "1"}, {Op::kPut, "z", "1"}}, {}},
                                             [](const Answer&) {});
    }
    bank.world.leader.router.write(bank.world.leader.router.local_caller(), "v",
                                   kv::encode_put("v", "2"),
                                   [&](const Answer& answer) { is_written = answer.is_ok(); });
    bank.world.after(env::kSecond, [&] { EXPECT_TRUE(is_written); });
  });
}

TEST(TransactionModel, DeadTransaction_BehindManyThatAreRunning_IsSwept) {
  Bank bank(EngineKind::kMemory, 1);
  bank.world.ranges.split("w");
  bank.world.delays_questions = true;
  const auto begin = [&](const std::string& key, uint64_t attempt) {
    bank.world.ranges.run(key, kv::encode_step({.kind = kv::Step::Kind::kBegin,
                                                .id = {key, {}},
                                                .coordinator = {NodeId(2), attempt},
                                                .part = {{}, {{Op::kPut, key, "1"}}, {}}}));
  };
  const auto is_locked = [&](const std::string& key) {
    return bank.world.ranges[key].reader()->transactions()->lock_of(key).has_value();
  };
  std::vector<Transactions::Attempt> running;
  for (uint64_t attempt = 1; attempt <= 600; ++attempt) {
    running.push_back(bank.world.coordinated.prolong(attempt));
    begin("v" + std::to_string(attempt), attempt);
  }
  begin("z", 0);
  bank.run(3 * env::kSecond, [&] {
    bank.world.after(2 * env::kSecond, [&] {
      EXPECT_FALSE(is_locked("z"));
      EXPECT_TRUE(is_locked("v1"));
      running.clear();
    });
  });
  EXPECT_TRUE(running.empty());
}

TEST(TransactionModel, FailedComparisonWithoutElse_LocksNoFurtherRange) {
  Bank bank(EngineKind::kMemory, 1);
  bank.world.ranges.split("w");
  bank.world.refuses = [](const SharedBytes& step) { return kv::decode_step(step)->key() == "z"; };
  bool has_failed = false;
  bank.run(env::kSecond, [&] {
    bank.world.coordinator.router.transact(
        bank.world.coordinator.router.local_caller(),
        {{kv::count_compare("a", "c", 1)}, {{Op::kGet, "z"}}, {}, "takes locks"},
        [&](const Answer& answer) { has_failed = !answer.value().outcome.succeeded; });
  });
  EXPECT_TRUE(has_failed);
}

TEST(TransactionModel, ClientsOnTheSameKeys_AllGetOn) {
  const std::vector<std::vector<std::string_view>> orders = {
      {"v", "z"}, {"z", "v"}, {"z", "x", "v"}, {"x", "z", "v"}, {"x", "y"}, {"y", "z"}, {"v"}};
  Bank bank(EngineKind::kMemory, 1);
  for (const char* border : {"w", "z"}) bank.world.ranges.split(border);
  std::vector<int> answers(64);
  bank.run(12 * env::kSecond, [&] {
    for (size_t client = 0; client < answers.size(); ++client) {
      kv::Transaction transaction;
      for (const std::string_view key : orders[client % orders.size()])
        transaction.then.push_back({Op::kPut, key, "v"});
      bank.loop(transaction, answers[client]);
    }
    // Parts that were in two ranges are then in one queue.
    bank.world.after(6 * env::kSecond, [&] { bank.world.ranges.merge("z"); });
  });
  for (size_t client = 0; client < answers.size(); ++client) {
    EXPECT_GE(answers[client], 6) << client;
    EXPECT_GE(2 * answers[client], answers[client % orders.size()]) << client;
  }
}

TEST(TransactionModel, WaitingCommand_DoesNotStandInTheLinesOfHigherKeys) {
  Bank bank(EngineKind::kMemory, 1);
  const kv::Transaction low{{}, {{Op::kPut, "v", "1"}}, {}};
  bank.world.ranges.run(
      "v", kv::encode_step({.kind = kv::Step::Kind::kBegin, .id = {"v", {}}, .part = low}));
  std::string order;
  const auto put = [&](std::vector<kv::Operation> operations, char name) {
    bank.world.coordinator.router.transact(bank.world.coordinator.router.local_caller(),
                                           {{}, std::move(operations), {}},
                                           [&order, name](const Answer&) { order += name; });
  };
  bank.run(env::kSecond, [&] {
    put({{Op::kPut, "v", "2"}, {Op::kPut, "z", "2"}}, 'a');
    put({{Op::kPut, "z", "3"}}, 'b');
    put({{Op::kPut, "v", "4"}}, 'c');
    bank.world.coordinator.router.erase(bank.world.coordinator.router.local_caller(), "u", "w", "",
                                        [&](const Routed<EraseAnswer>&) { order += 'd'; });
    put({{Op::kPut, "u", "5"}}, 'e');
  });
  EXPECT_EQ(order.size(), 5U);
  EXPECT_LT(order.find('b'), order.find('a'));
  EXPECT_LT(order.find('b'), order.find('c'));
  EXPECT_EQ(bank.world.refused_for_locks, 0);
}

/// Two ranges that meet at "w".
class ShortCommit : public ::testing::Test {
 protected:
  ShortCommit() { world_.ranges.split("w"); }
  void send(kv::Transaction transaction) {
    const std::string token = std::to_string(++sent_);
    if (transaction.writes()) transaction.token = token;
    world_.coordinator.router.transact(
        world_.coordinator.router.local_caller(), transaction,
        [this](Answer answer) { answers_.push_back(std::move(answer)); });
  }
  std::string value_of(std::string_view key) {
    const auto found = world_.ranges[key].get(key);
    return *found ? std::string((*found)->value.view()) : "none";
  }

  const kv::Transaction adds_{{}, {{Op::kAdd, "v", {}, 0, 1}, {Op::kAdd, "z", {}, 0, 2}}, {}};
  int sent_ = 0;
  std::vector<Answer> answers_;
  Bank bank_{EngineKind::kMemory, 1};
  FaultyRanges& world_ = bank_.world;
};

TEST_F(ShortCommit, Transfers_TakeAboutThreeEntries_EvenAfterAClockWasAhead) {
  const kv::TxnId ahead{"v", kv::Revision(kv::TxnId::kTicketBit | uint64_t{1} << 60)};
  world_.ranges.run("v", kv::encode_step({.kind = kv::Step::Kind::kAbort, .id = ahead}));
  bank_.run(2 * env::kSecond, [&] {
    for (int i = 0; i < 100; ++i) world_.after(i * 15 * env::kMillisecond, [&] { send(adds_); });
  });
  EXPECT_EQ(value_of("v") + " " + value_of("z"), "100 200");
  EXPECT_LT(world_.entries, 340U);
}

TEST_F(ShortCommit, DecideThatIsForgottenBeforeItsResponse_IsAppliedOnce) {
  world_.unanswered = kv::Step::Kind::kDecide;
  world_.suspects_coordinator = true;
  bank_.run(3 * env::kSecond, [&] { send(adds_); });
  ASSERT_TRUE(answers_.at(0).is_ok());
  EXPECT_EQ(answers_[0].value().outcome.results.at(1).value.view(), "2");
  EXPECT_EQ(value_of("v") + value_of("z"), "12");
}

TEST_F(ShortCommit, DecideWithoutAResponse_IsNeverReportedAsNotApplied) {
  world_.unanswered = kv::Step::Kind::kDecide;
  world_.refuses = [](const SharedBytes& step) {
    return !kv::step_kind(step) || kv::step_kind(step) == kv::Step::Kind::kBegin;
  };
  bank_.run(3 * env::kSecond, [&] { send(adds_); });
  EXPECT_EQ(answers_.at(0).error().code, StatusCode::kUnknownOutcome);
  EXPECT_EQ(value_of("v") + value_of("z"), "12");
}

TEST_F(ShortCommit, DecideThatComesAfterItsLocksWereSwept_DoesNotCommit) {
  world_.held_up = kv::Step::Kind::kDecide;
  world_.suspects_coordinator = true;
  bank_.run(3 * env::kSecond, [&] { send(adds_); });
  EXPECT_EQ(value_of("v") + value_of("z"), "12");
}

TEST_F(ShortCommit, HomeWithoutALeader_LeavesNoLockElsewhere) {
  world_.refuses = [](const SharedBytes& step) {
    return !kv::step_kind(step) || kv::decode_step(step)->key() == "v";
  };
  bank_.run(env::kSecond, [&] { send(adds_); });
  EXPECT_EQ(answers_.at(0).error().code, StatusCode::kUnavailable);
  EXPECT_EQ(value_of("z"), "none");
}

TEST_F(ShortCommit, HomeWithAnOverdueDecide_IsAskedFirst_UntilItResponds) {
  world_.held_up = kv::Step::Kind::kDecide;
  int begins = 0;
  world_.refuses = [&](const SharedBytes& step) {
    begins += kv::step_kind(step) == kv::Step::Kind::kBegin ? 1 : 0;
    return false;
  };
  bank_.run(3 * env::kSecond, [&] {
    send(adds_);
    for (const int64_t ms : {300, 600}) {
      world_.after(ms * env::kMillisecond, [&] {
        send({{}, {{Op::kPut, "u"}, {Op::kPut, "y"}}, {}});
      });
    }
    world_.after(env::kSecond, [&] { EXPECT_EQ(begins, 1); });
  });
}

TEST_F(ShortCommit, Count_HoldsOnlyForTheSumOfAllRanges) {
  for (const char* border : {"b", "d"}) world_.ranges.split(border);
  std::vector<kv::Transaction> all;
  for (const char* home : {"a", "c", "e"}) {
    for (uint64_t count = 0; count < 6; ++count) {
      for (const Op op : {Op::kGet, Op::kPut}) {
        all.push_back({{{kv::Compare::Kind::kExists, home}, kv::count_compare("b", "x", count)},
                       {{op, "z"}},
                       {}});
      }
    }
  }
  bank_.run(4 * env::kSecond, [&] {
    int64_t at_ns = 0;
    for (const kv::Transaction& each : all)
      world_.after(at_ns += 100 * env::kMillisecond, [&] { send(each); });
  });
  for (size_t i = 0; i < all.size(); ++i) {
    EXPECT_EQ(answers_.at(i).value().outcome.succeeded, all[i].compares[1].count == 4) << i;
  }
}

TEST_F(ShortCommit, HomeThatHasJustLostItsMajority_LeavesNoLockElsewhere) {
  world_.answers_probes = false;
  world_.held_up = kv::Step::Kind::kBegin;
  bank_.run(4 * env::kSecond, [&] {
    send(adds_);
    world_.after(300 * env::kMillisecond, [&] {
      EXPECT_EQ(value_of("v"), "none") << "the home was sent a decision, which keeps the locks";
      EXPECT_FALSE(world_.ranges.has_transactions());
    });
  });
  EXPECT_EQ(value_of("v") + value_of("z"), "12");
}

TEST_F(ShortCommit, LockStepThatWasSlow_DoesNotProlongTheWaitForALostHome) {
  world_.answers_probes = false;
  world_.held_up = kv::Step::Kind::kLock;
  bank_.run(5 * env::kSecond, [&] {
    send(adds_);
    world_.after(2'100 * env::kMillisecond, [&] {
      EXPECT_TRUE(world_.ranges.has_transactions());
      world_.held_up = kv::Step::Kind::kBegin;
    });
    world_.after(2'300 * env::kMillisecond,
                 [&] { EXPECT_FALSE(world_.ranges.has_transactions()); });
  });
  EXPECT_EQ(value_of("v") + value_of("z"), "12");
}

TEST_F(ShortCommit, Read_WithOneBusyRange_TakesNoLocks_AndWithTwoStillEnds) {
  for (const size_t busy : {size_t{1}, size_t{2}}) {
    const std::vector<std::string> keys = {"z", "v"};
    for (const std::string& key : keys) world_.ranges.run(key, kv::encode_put(key, "0"));
    world_.before_part = [&](const service::PartRequest&) {
      for (size_t i = 0; i < busy; ++i) world_.ranges.run(keys[i], kv::encode_put(keys[i], "1"));
    };
    world_.executor->post([&] { send({{}, {{Op::kGet, "v"}, {Op::kGet, "z"}}, {}}); });
    world_.env.advance(env::kSecond);
    EXPECT_EQ(answers_.back().value().outcome.results.at(1).value.view(), "1");
    EXPECT_EQ(world_.entries == 0, busy == 1);
  }
}

TEST_F(ShortCommit, StaleTransaction_TakesNoLock_AndItsRetryGetsTheFirstResponse) {
  const kv::Revision read = world_.ranges.run("z", kv::encode_put("z", "0")).revision;
  const kv::Transaction change{
      {{kv::Compare::Kind::kAbsent, "u"}, {kv::Compare::Kind::kRevision, "z", read}},
      {{Op::kPut, "v", "1"}, {Op::kPut, "z", "1"}},
      {}};
  size_t entries = 0;
  bank_.run(3 * env::kSecond, [&] {
    send(change);
    world_.after(env::kSecond, [&] {
      entries = world_.entries;
      sent_ = 0;
      send(change);
    });
    world_.after(2 * env::kSecond, [&] { send(change); });
  });
  EXPECT_TRUE(answers_.at(1).value().outcome.succeeded);
  EXPECT_TRUE(answers_[1].value().outcome.replayed);
  EXPECT_FALSE(answers_.at(2).value().outcome.succeeded);
  EXPECT_EQ(world_.entries, entries + 2);
}

TEST_F(ShortCommit, ClientsThatShareSettingsAndACounter_RunAsFastAsThoseThatShareNothing) {
  std::vector<std::string> keys(64, "u");
  std::vector<int> answers(keys.size());
  bank_.run(env::kSecond / 4, [&] {
    for (size_t i = 0; i < keys.size(); ++i) {
      keys[i] += std::to_string(i);
      kv::Transaction order{
          {}, {{Op::kPut, keys[i]}, {Op::kGet, "y"}, {Op::kAdd, "z", {}, 0, 1}}, {}};
      order.then[2].hides_sum = true;
      if (i == 0) order.then = {{Op::kPut, keys[i]}, {Op::kPut, "x"}};
      bank_.loop(order, answers[i]);
    }
  });
  const int orders = std::accumulate(answers.begin() + 1, answers.end(), 0);
  EXPECT_EQ(value_of("z"), std::to_string(orders));
  EXPECT_GT(orders, 50 * answers[0]);
}

TEST_F(ShortCommit, ClientsWithOverlappingSpans_AllGetOn) {
  world_.ranges.split("y");
  const std::vector<kv::Transaction> orders = {
      adds_,
      {{kv::count_compare("u", "", 2)}, {{Op::kPut, "x"}}, {}},
      {{kv::count_compare("x", "zz", 1), kv::count_compare("v", "w1", 1)},
       {{Op::kDelete, "x"}},
       {}},
      {{kv::count_compare("w", "y", 0)}, {{Op::kPut, "x"}}, {}},
      {{}, {{Op::kPut, "y1"}, {Op::kPut, "u"}}, {}}};
  std::vector<int> answers(30);
  bank_.run(6 * env::kSecond, [&] {
    for (size_t i = 0; i < answers.size(); ++i) bank_.loop(orders[i % orders.size()], answers[i]);
    world_.after(3 * env::kSecond, [&] { world_.ranges.merge("y"); });
  });
  for (const int count : answers) EXPECT_GE(count, 6);
}

}  // namespace
}  // namespace multiraft::keyspace

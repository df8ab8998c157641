// Bounds, deletion at zero and max: alone, and beside locks that commit and finish in any order.

#include <gtest/gtest.h>

#include <algorithm>
#include <optional>
#include <string>
#include <vector>

#include "base/prng.h"
#include "kv/counter.h"
#include "kv/testing/keyspace_ranges.h"
#include "kv/txn/step.h"

namespace multiraft::kv {
namespace {

using CounterValue = std::optional<int64_t>;

Operation ruled(int64_t by, CounterRule rule = {}) {
  return {.kind = Operation::Kind::kAdd, .key = "k", .by = by, .hides_sum = true, .rule = rule};
}
Operation max_of(int64_t to) { return ruled(to, {.is_max = true}); }

/// The specification, for small numbers. False if an add crosses its bound.
bool apply_in_order(const std::vector<Operation>& adds, CounterValue& counter) {
  CounterValue value = counter;
  for (const Operation& add : adds) {
    const CounterRule& rule = add.rule;
    value = rule.is_max ? std::max(value.value_or(add.by), add.by) : value.value_or(0) + add.by;
    if ((add.by > 0 && value > rule.at_most) || (add.by < 0 && value < rule.at_least)) return false;
    if (rule.deletes_at_zero && value == 0) value.reset();
  }
  counter = value;
  return true;
}

class SharedAddsTest : public ::testing::TestWithParam<testing::EngineKind> {
 protected:
  struct Held {
    std::vector<Operation> adds;
    TxnId id;
    Outcome outcome;
    std::optional<bool> commits{};
  };

  Held lock(std::vector<Operation> adds) {
    const TxnId id{"home", Revision(++last_id_)};
    const Step step{.kind = Step::Kind::kLock, .id = id, .part = {{}, adds, {}}, .shares = true};
    return {std::move(adds), id, ranges_.run("k", encode_step(step))};
  }
  void finish(const Held& held, bool commits = true) {
    const TxnPart part{"k", "l", commits ? held.outcome.revision : Revision()};
    const Step step{.kind = Step::Kind::kFinish, .id = held.id, .decision = {true, {part}}};
    EXPECT_EQ(ranges_.run("k", encode_step(step)).code, ResultCode::kApplied);
  }
  Outcome run(std::vector<Operation> adds) {
    return ranges_.run("k", encode_transaction({{}, std::move(adds), {}}));
  }
  std::string_view failure_of(std::vector<Operation> adds) {
    const auto failure = operation_failure_of(run(std::move(adds)));
    return failure ? failure->reason() : "";
  }
  CounterValue stored() {
    const auto found = *ranges_["k"].get("k");
    return found ? parse_counter(found->value) : std::nullopt;
  }

  /// Mostly of one family, so that locks are often shared.
  static std::vector<Operation> draw_adds(Prng& random, uint64_t family) {
    std::vector<Operation> adds;
    do {
      const auto by = static_cast<int64_t>(random.below(5)) - 2;
      const uint64_t kind = random.chance(0.85) ? family : random.below(4);
      const CounterRule bounds{.at_least = -static_cast<int64_t>(random.below(3)),
                               .at_most = static_cast<int64_t>(random.between(2, 5))};
      adds.push_back(kind == 0   ? ruled(by, random.chance(0.7) ? bounds : CounterRule())
                       : kind == 1 ? ruled(by, {.deletes_at_zero = by < 0})
                     : kind == 2 ? ruled(by, {.deletes_at_zero = random.chance(0.8)})
                                 : max_of(by));
    } while (random.chance(0.25));
    return adds;
  }

  testing::KeyspaceRanges ranges_{GetParam()};
  uint64_t last_id_ = 0;
};

INSTANTIATE_TEST_SUITE_P(, SharedAddsTest,
                         ::testing::Values(testing::EngineKind::kRocks,
                                           testing::EngineKind::kMemory));

// A transaction takes effect at its commit, which its range does not see.
TEST_P(SharedAddsTest, AnyOrderOfFinishes_HasTheResultsOfTheOrderOfCommits) {
  size_t most_held = 0;
  for (uint64_t seed = 1; seed <= 1500; ++seed) {
    Prng random(seed);
    const uint64_t family = random.below(4);
    ranges_.run("k", encode_delete("k"));
    CounterValue serial;
    std::vector<Held> held;
    for (int step = 0; step < 14 || !held.empty(); ++step) {
      const bool has_existed = stored().has_value();
      const uint64_t kind = step < 14 ? random.below(6) : 5;
      if (kind < 2) {
        Held locked = lock(draw_adds(random, family));
        if (locked.outcome.code == ResultCode::kApplied) held.push_back(std::move(locked));
        most_held = std::max(most_held, held.size());
      } else if (kind == 2) {
        const std::vector<Operation> adds = draw_adds(random, family);
        const ResultCode code = run(adds).code;
        if (code == ResultCode::kLocked) continue;
        ASSERT_EQ(code == ResultCode::kApplied, apply_in_order(adds, serial)) << seed;
      } else if (!held.empty()) {
        const auto one = held.begin() + static_cast<ptrdiff_t>(random.below(held.size()));
        if (one->commits) {
          finish(*one, *one->commits);
          held.erase(one);
        } else if ((one->commits = random.chance(0.8)).value()) {
          one->commits = std::ranges::none_of(one->outcome.results, is_failure);
          ASSERT_EQ(one->commits, apply_in_order(one->adds, serial)) << seed;
        }
      }
      ASSERT_FALSE(has_existed && !stored() && serial) << "a false deletion in seed " << seed;
    }
    ASSERT_EQ(stored(), serial) << seed;
  }
  EXPECT_GE(most_held, 5U);
}

TEST_P(SharedAddsTest, LockedBound_LimitsOtherAdds_AlsoAfterARestartAndAMove) {
  const Held first = lock({ruled(3, {.at_most = 10})});
  const Held second = lock({ruled(4, {.at_most = 10})});
  ranges_.restart();
  ranges_.move("k");
  EXPECT_EQ(run({ruled(4)}).code, ResultCode::kLocked);
  EXPECT_EQ(lock({ruled(4, {.at_most = 100})}).outcome.code, ResultCode::kLocked);
  EXPECT_EQ(run({ruled(3)}).code, ResultCode::kApplied);
  finish(second);
  finish(first);
  EXPECT_EQ(stored(), 10);
  EXPECT_EQ(failure_of({ruled(1, {.at_most = 10})}), "out_of_bounds");
}

TEST_P(SharedAddsTest, RefusalsOfAFullQuota_ShareTheirLocks_AndKeepItFull) {
  run({ruled(12)});
  const std::vector<Held> all = {lock({ruled(1, {.at_most = 10})}),
                                 lock({ruled(1, {.at_most = 9})})};
  ranges_.restart();
  for (const Held& each : all) EXPECT_TRUE(is_failure(each.outcome.results.at(0)));
  EXPECT_EQ(failure_of({ruled(1, {.at_most = 10})}), "out_of_bounds");
  EXPECT_EQ(run({ruled(-2)}).code, ResultCode::kApplied);
  EXPECT_EQ(run({ruled(-1)}).code, ResultCode::kLocked);
  for (const Held& each : all) finish(each, /*commits=*/false);
  EXPECT_EQ(stored(), 10);
}

TEST_P(SharedAddsTest, Bound_AllowsTheWayBack_AndComesBeforeAnOverflow) {
  run({ruled(20)});
  EXPECT_EQ(failure_of({ruled(-1, {.at_most = 10}), ruled(1, {.at_least = 50})}), "");
  EXPECT_EQ(failure_of({ruled(INT64_MAX, {.at_most = 10})}), "out_of_bounds");
  EXPECT_EQ(failure_of({ruled(INT64_MAX, {.at_least = 0})}), "overflow");
  EXPECT_EQ(failure_of({ruled(5), ruled(-26, {.at_least = 0})}), "out_of_bounds");
  EXPECT_EQ(stored(), 20);
}

TEST_P(SharedAddsTest, Max_SharesOnlyWithMax_AndNeedsANumber) {
  const Held low = lock({max_of(INT64_MIN)});
  const Held high = lock({max_of(-5)});
  EXPECT_EQ(lock({ruled(1)}).outcome.code, ResultCode::kLocked);
  finish(high);
  finish(low);
  EXPECT_EQ(stored(), -5);
  ranges_.run("k", encode_put("k", "text"));
  EXPECT_EQ(failure_of({max_of(1)}), "not_a_number");
}

TEST_P(SharedAddsTest, DeletionAtZero_IsShared_UnlessItCouldComeTooEarly) {
  const Operation fall = ruled(-1, {.deletes_at_zero = true});
  run({ruled(2)});
  const Held rise = lock({ruled(1)});
  const Held refused = lock({ruled(-9, {.at_least = 0, .deletes_at_zero = true})});
  const Held first = lock({fall});
  for (const Held* each : {&rise, &refused, &first}) {
    EXPECT_EQ(each->outcome.code, ResultCode::kApplied);
  }
  EXPECT_EQ(lock({fall}).outcome.code, ResultCode::kLocked);
  finish(rise, /*commits=*/false);
  finish(refused, /*commits=*/false);
  finish(lock({fall}));
  finish(first);
  EXPECT_EQ(stored(), std::nullopt);

  ranges_.run("k", encode_put("k", "1", {.ttl_seconds = 60}));
  const Held alone = lock({fall});
  EXPECT_EQ(lock({ruled(1)}).outcome.code, ResultCode::kLocked);
  finish(alone);
  EXPECT_EQ(stored(), std::nullopt);
}

TEST(CounterRule, NeedsVersion7_AndHasOneEncoding) {
  const Transaction bounded{{}, {ruled(1, {.at_least = -2, .at_most = 3})}, {}};
  const SharedBytes bytes = encode_transaction(bounded);
  EXPECT_EQ(version_needed(bytes), 7U);
  CommandView view;
  ASSERT_EQ(decode_command(bytes, view), ResultCode::kApplied);
  EXPECT_EQ(view.transaction, bounded);
  for (const char flags : {'\x05', '\x09'}) {  // A max with bounds, and an unknown flag.
    std::string other(bytes.view());
    other[other.size() - 17] = flags;
    EXPECT_EQ(decode_command(other, view), ResultCode::kBadCommand);
  }
  EXPECT_FALSE(check_limits({{}, {ruled(1, {.at_least = 4, .at_most = 3})}, {}}));
}

}  // namespace
}  // namespace multiraft::kv

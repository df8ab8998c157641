// Random histories of agents, against the states that they have recorded.

#include <gtest/gtest.h>

#include <set>

#include "backup/agent/obsolete.h"
#include "backup/agent/point_source.h"
#include "backup/agent/test_location.h"
#include "base/prng.h"
#include "env/posix/posix_env.h"

namespace multiraft::agent {
namespace {

env::Environment& history_env() {
  static const auto env = env::make_posix_environment();
  return *env;
}

/// Agents that are restarted, lose their feed, leave bases unfinished and wake up too late.
class RandomHistory {
 public:
  RandomHistory(uint64_t seed, size_t value_bytes) : random_(seed), value_bytes_(value_bytes) {
    begin_base(std::nullopt, /*may_fail=*/false);
    for (int step = 0; step < 40; ++step) {
      const uint64_t choice = random_.between(0, 19);
      if (choice < 3) {
        begin_base(choice == 0 ? std::nullopt : std::optional(active_.last), /*may_fail=*/true);
      } else if (choice < 5) {
        replaced_ = active_;
        active_.last = location.add_segment(active_.last.time_ms + 1, active_.last);
      } else if (choice < 7) {
        const uint64_t from_ms = tick();
        location.add_groups(from_ms, tick());
      } else {
        checkpoint(choice == 7 && replaced_ ? *replaced_ : active_);
      }
    }
  }

  TestLocation location;
  std::map<uint64_t, Rows> states;  ///< By time.
  uint64_t now_ms = 1'000;

 private:
  struct Writer {
    Point last;
    std::vector<backup::KeyChange> unwritten;
  };

  uint64_t tick() { return now_ms += 100; }
  std::string random_key() { return "k" + std::to_string(random_.between(10, 49)); }

  backup::KeyChange change_one() {
    using Kind = backup::KeyChange::Kind;
    const uint64_t choice = random_.between(0, 11);
    if (choice == 0) {
      KeySpan span{random_key(), random_key()};
      if (span.end <= span.start) span.end = random_.between(0, 1) == 0 ? "" : span.start + "x";
      if (random_.between(0, 5) == 0) span.start.clear();
      std::erase_if(rows_, [&](const auto& row) { return span.contains(row.first); });
      return {.kind = Kind::kDeleteSpan, .key = span.start, .end = span.end};
    }
    const std::string key = random_key();
    rows_.erase(key);
    if (choice < 4) return {.kind = Kind::kDelete, .key = key};
    const std::string value(value_bytes_, 'v');
    rows_[key] = test_row(++revision_, value);
    return {.key = key, .value = value, .etag = std::to_string(revision_)};
  }

  void change_keys() {
    for (uint64_t left = random_.between(0, 12); left > 0; --left) {
      active_.unwritten.push_back(change_one());
      if (replaced_) replaced_->unwritten.push_back(active_.unwritten.back());
    }
    states[tick()] = rows_;
  }

  void checkpoint(Writer& writer) {
    change_keys();
    writer.last =
        location.record(history_env(), writer.last, now_ms, std::exchange(writer.unwritten, {}));
  }

  void begin_base(std::optional<Point> previous, bool may_fail) {
    change_keys();
    if (!previous) active_.unwritten.clear();
    const std::set<std::string> boundaries = {random_key(), random_key(), random_key()};
    active_.last =
        location.add_base(now_ms, previous, rows_, {boundaries.begin(), boundaries.end()});
    if (may_fail && random_.between(0, 2) == 0) location.unfinish_base(active_.last);
  }

  Prng random_;
  const size_t value_bytes_;
  Rows rows_;
  uint64_t revision_ = 0;
  Writer active_;
  std::optional<Writer> replaced_;
};

Rows restored_rows(storage::Storage& storage, const RestorePlan& plan, const KeySpan& span) {
  const auto source =
      PointSource::open(history_env(), storage, plan, span, testing::TempDir(), nullptr);
  Rows rows;
  const Status read =
      !source ? source.status() : (*source)->read_keys(span, [&](auto key, auto row) {
        EXPECT_TRUE(rows.empty() || rows.rbegin()->first < key);
        rows.emplace(key, row);
        return Status::ok();
      });
  EXPECT_TRUE(read.is_ok()) << read.message();
  return rows;
}

TEST(ContinuousHistory, EachRestorePointEqualsTheStateAtItsTime) {
  for (uint64_t seed = 1; seed <= 12; ++seed) {
    SCOPED_TRACE(seed);
    // With large values, the merged changes fill several blocks.
    RandomHistory history(seed, seed == 6 ? 60'000 : 3);
    const Catalog catalog = history.location.catalog();
    EXPECT_TRUE(catalog.problems().empty());
    for (const Point& point : catalog.restore_points()) {
      const Result<RestorePlan> plan = catalog.plan(point.time_ms);
      ASSERT_TRUE(plan.is_ok()) << plan.status().message();
      Rows expected = history.states.at(point.time_ms);
      const auto span = point.number % 2 == 0 ? KeySpan() : KeySpan{"k2", "k35"};
      std::erase_if(expected, [&](const auto& row) { return !span.contains(row.first); });
      EXPECT_TRUE(restored_rows(history.location.storage, *plan, span) == expected);
    }
  }
}

TEST(ContinuousHistory, AFileFromAnotherChain_IsRefused) {
  TestLocation location;
  const Point first = location.add_changes(location.add_base(100), 110);
  const Point second = location.add_changes(first, 120);
  ASSERT_TRUE(write_change_file(location.storage, {second, position_checksum("other"), "p"},
                                no_spans, [](ChangeSink) { return Status::ok(); })
                  .is_ok());
  const auto env = env::make_posix_environment();
  const auto source = PointSource::open(*env, location.storage, *location.catalog().plan(120), {},
                                        testing::TempDir(), nullptr);
  EXPECT_EQ(source.status().code(), StatusCode::kCorruption);
}

std::vector<Obsolete> obsolete_by_times(const Catalog& catalog, uint64_t now_ms, uint64_t keep_ms) {
  return find_obsolete(
      catalog, oldest_needed_segment(catalog, now_ms, keep_ms, [](const Point&) { return true; }));
}

/// What a restore to each moment would read.
std::map<uint64_t, std::string> plans_since(const Catalog& catalog, uint64_t from_ms,
                                            uint64_t until_ms) {
  std::map<uint64_t, std::string> plans;
  for (uint64_t at_ms = from_ms; at_ms <= until_ms; at_ms += 100) {
    const Result<RestorePlan> plan = catalog.plan(at_ms);
    if (!plan) continue;
    plans[at_ms] = plan->base.text() + plan->groups.value_or(RunId()).text();
    for (const Point& point : plan->changes) plans[at_ms] += point.path();
  }
  return plans;
}

TEST(ContinuousHistory, Retention_KeepsEachMomentOfThePeriod_WhereverItIsInterrupted) {
  constexpr uint64_t kKeepMs = 1'000;
  size_t removed = 0;
  for (uint64_t seed = 1; seed <= 20; ++seed) {
    SCOPED_TRACE(seed);
    RandomHistory history(seed, 1);
    storage::MemoryStorage& storage = history.location.storage;
    const uint64_t from_ms = history.location.times().back() - kKeepMs;
    const auto plans = plans_since(history.location.catalog(), from_ms, history.now_ms);
    const size_t files = storage.files().size();
    // The agent returns after a long time, and each attempt is killed after one removal.
    for (size_t attempts = 0;; ++attempts) {
      ASSERT_LE(attempts, 2 * files);
      const Catalog catalog = history.location.catalog();
      ASSERT_EQ(plans_since(catalog, from_ms, history.now_ms), plans);
      for (const Status& problem : catalog.problems()) FAIL() << problem.message();
      const std::vector<Obsolete> obsolete = obsolete_by_times(catalog, 1'000'000'000, kKeepMs);
      if (obsolete.empty()) break;
      storage.set_hook([&, before = storage.files().size()](auto, const auto&) {
        return storage.files().size() < before ? Status(StatusCode::kCancelled, "") : Status::ok();
      });
      (void)remove_obsolete(storage, obsolete.front());
      storage.set_hook(nullptr);
    }
    removed += files - storage.files().size();
  }
  EXPECT_GT(removed, 300);
}

TEST(ContinuousHistory, Retention_KeepsTheLastCopyOfAGroup_UntilThereIsANewOne) {
  TestLocation location;
  const Point whole = location.add_base(200, location.add_base(100));
  const auto base = storage::subdirectory(location.storage, location.base_of.at(whole.segment));
  backup::Archive archive = *backup::read_archive(*base);
  archive.files.push_back({"group-7", GroupId(7), 0, kv::Revision(9)});
  ASSERT_TRUE(storage::write_small(*base, "group-7", ""));
  ASSERT_TRUE(storage::write_small(*base, "MANIFEST", backup::encode(archive)));
  location.unavailable = {GroupId(7)};
  const Point partial = location.add_base(400, location.add_base(300, whole));
  const auto bases_left = [&] {
    for (const Obsolete& obsolete : obsolete_by_times(location.catalog(), 1'000, 0)) {
      EXPECT_TRUE(remove_obsolete(location.storage, obsolete).is_ok());
    }
    EXPECT_TRUE(location.catalog().problems().empty());
    return location.catalog().bases().size();
  };
  EXPECT_EQ(bases_left(), 2);
  EXPECT_TRUE(location.storage.files().contains(location.base_of.at(whole.segment) + "/MANIFEST"));
  EXPECT_TRUE(location.catalog().plan(std::nullopt)->copies.contains(GroupId(7)));
  location.unavailable.clear();
  location.add_base(500, partial);
  EXPECT_EQ(bases_left(), 1);
}

TEST(ContinuousHistory, Retention_IsNotMovedByALabelFromTheFuture) {
  TestLocation location;
  const Point first = location.add_changes(location.add_base(100), 110);
  location.add_changes(location.add_base(120, first), 900'000);
  EXPECT_TRUE(obsolete_by_times(location.catalog(), 130, 20).empty());
  EXPECT_EQ(obsolete_by_times(location.catalog(), 140, 20).size(), 2);
}

}  // namespace
}  // namespace multiraft::agent

// Watches that resume from before splits and merges.

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <algorithm>
#include <iterator>
#include <map>
#include <string>
#include <utility>
#include <vector>

#include "base/prng.h"
#include "base/range_groups.h"
#include "env/sim/sim_environment.h"
#include "kv/range_descriptor.h"
#include "multiraft/state_machine.h"
#include "service/watch/watch.h"

namespace multiraft::service {
namespace {

/// Plays the part of the engine of one node.
class LineageTest : public ::testing::Test {
 protected:
  struct Range {
    GroupId id;
    uint64_t revision = 0;
  };
  using Revisions = std::map<std::string, std::vector<uint64_t>>;  ///< By key.

  LineageTest() { feed_.open(kFirstRangeGroup, kv::Revision(kFirstRevision)); }
  ~LineageTest() override { executor_->stop(); }

  Range& range_of(const std::string& key) { return std::prev(ranges_.upper_bound(key))->second; }
  void commit(Range& range, uint64_t through, const std::vector<kv::Change>& changes = {}) {
    const kv::Revision after(std::exchange(range.revision, through));
    feed_.committed(range.id, after, kv::Revision(through), changes);
  }
  void put(const std::string& key) {
    Range& range = range_of(key);
    written_[key].push_back(range.revision + 1);
    commit(range, range.revision + 1, {{kv::Revision(range.revision + 1), key, "value", false}});
  }
  void split(const std::string& key) {
    Range& parent = range_of(key);
    const Range child{GroupId(++last_id_), parent.revision + 1};
    kv::RangeDescriptor born;
    born.base = child.revision - kOffspringIndex.value;
    feed_.divided(parent.id, kv::Revision(parent.revision), child.id, born);
    commit(parent, child.revision);
    feed_.open(child.id, kv::Revision(child.revision));
    ranges_[key] = child;
  }
  void merge(const std::string& boundary) {
    Range right = ranges_.extract(boundary).mapped();
    commit(right, right.revision + 1);
    Range& left = range_of(boundary);
    kv::RangeDescriptor frozen;
    frozen.start = boundary;
    frozen.frozen = kv::Freeze{left.id, 0, kv::Revision(right.revision)};
    const uint64_t at = std::max(left.revision + 1, right.revision);
    feed_.absorbed(left.id, kv::Revision(left.revision), right.id, frozen, kv::Revision(at));
    commit(left, at);
    feed_.closed(right.id);
  }

  /// Null if the history is gone.
  std::unique_ptr<Watch> resume(const std::string& start, const std::string& end, uint64_t from) {
    const Range& range = range_of(start);
    auto lineage = feed_.lineage_of(range.id, start, end, kv::Revision(from));
    if (!lineage) return nullptr;
    return Watch::start(feed_.open(range.id, kv::Revision(range.revision)),
                        {.key = start,
                         .from = kv::Revision(from),
                         .end = end,
                         .confirm = true,
                         .lineage = std::move(*lineage)},
                        *executor_, env_.clock(), [] {});
  }
  /// Reads up to the present, and reconnects after every `batches` batches.
  bool catch_up(const std::string& start, const std::string& end, uint64_t from, uint64_t batches,
                Revisions& seen) {
    while (const std::unique_ptr<Watch> watch = resume(start, end, from)) {
      Watch::State state = Watch::State::kOpen;
      for (uint64_t i = 0; i < batches && state == Watch::State::kOpen; ++i) {
        Watch::Batch batch;
        state = watch->next(/*bytes_max=*/1, batch);
        for (const kv::Change& change : batch.changes) {
          seen[std::string(change.key)].push_back(change.revision.value);
        }
        if (batch.reached) return true;
        from = batch.through.value().value;
      }
    }
    return false;
  }

  static constexpr uint64_t kFirstRevision = 100;
  env::SimEnvironment env_;
  const std::unique_ptr<env::Executor> executor_ = env_.start_executor("worker");
  WatchDispatcher feed_;
  uint64_t last_id_ = kFirstRangeGroup.value;
  std::map<std::string, Range> ranges_{{"", {kFirstRangeGroup, kFirstRevision}}};
  Revisions written_;
};

TEST_F(LineageTest, AnySplitsAndMerges_NeitherLoseNorRepeatAChange) {
  Prng random(34);
  for (int turn = 0; turn < 200; ++turn) {
    SCOPED_TRACE(turn);
    // A position for each range, as a watch of all keys has.
    const std::map<std::string, Range> position = ranges_;
    written_.clear();
    for (int step = 0; step < 60; ++step) {
      const std::string key(1, static_cast<char>('a' + random.below(8)));
      if (random.below(3) > 0) {
        put(key);
      } else {
        ranges_.contains(key) ? merge(key) : split(key);
      }
    }
    std::map<std::string, Range> parts = position;
    for (const auto& range : ranges_) {
      parts.insert({range.first, std::prev(position.upper_bound(range.first))->second});
    }
    Revisions seen;
    for (auto part = parts.begin(); part != parts.end(); ++part) {
      const std::string end = std::next(part) == parts.end() ? "" : std::next(part)->first;
      ASSERT_TRUE(catch_up(part->first, end, part->second.revision, 1 + random.below(5), seen));
    }
    ASSERT_EQ(seen, written_);
  }
}

TEST_F(LineageTest, Queue_IsReadAcrossAHundredMerges_ButNotAcrossForgottenOnes) {
  const auto pass_ranges = [this](int first, int last) {
    for (int i = first; i < last; ++i) {
      split(std::to_string(i));
      put(std::to_string(i));
      merge(std::to_string(i));
    }
  };
  pass_ranges(1'000, 1'100);
  Revisions seen;
  ASSERT_TRUE(catch_up("", "", kFirstRevision, 1'000, seen));
  EXPECT_EQ(seen, written_);
  pass_ranges(1'100, 1'400);
  EXPECT_EQ(resume("", "", kFirstRevision), nullptr);
}

TEST_F(LineageTest, ForgottenMerge_IsNotOverlookedForARangeThatLeftAfterIt) {
  split("m");
  put("z");
  merge("m");
  split("t");
  for (int i = 1'000; i < 1'300; ++i) {
    split(std::to_string(i));
    merge(std::to_string(i));
  }
  EXPECT_EQ(resume("t", "", kFirstRevision), nullptr);
}

TEST_F(LineageTest, MergeThatIsNotCommittedYet_GivesNoPositionFromBeforeIt) {
  split("m");
  for (const char* key : {"z", "z", "z"}) put(key);
  const Range left = range_of("a");
  const Range right = range_of("z");
  const kv::Revision at(right.revision);
  kv::RangeDescriptor frozen;
  frozen.start = "m";
  frozen.frozen = kv::Freeze{left.id, 0, at};
  feed_.absorbed(left.id, kv::Revision(left.revision), right.id, frozen, at);

  const auto watch = Watch::start(feed_.open(left.id, {}), {.key = "", .from = {}, .end = ""},
                                  *executor_, env_.clock(), [] {});
  EXPECT_EQ(watch->from(), at);
  const auto lineage = feed_.lineage_of(left.id, "", "", kv::Revision(kFirstRevision));
  ASSERT_TRUE(lineage) << "no change is lost, so the client must not get 410";
  EXPECT_TRUE(lineage->is_pending) << "the left range may have more changes";

  commit(range_of("a"), at.value);
  const auto later = feed_.lineage_of(left.id, "", "", kv::Revision(kFirstRevision));
  ASSERT_TRUE(later);
  EXPECT_FALSE(later->is_pending);
  EXPECT_EQ(later->through, at);
}

TEST_F(LineageTest, HistoryThatOneRangeHasLost_EndsOnlyWatchesOfItsKeys) {
  split("m");
  for (const char* key : {"a", "z", "z"}) put(key);
  const GroupId left = range_of("a").id;
  const std::shared_ptr<GroupFeed> right = feed_.open(range_of("z").id, {});
  merge("m");
  const std::unique_ptr<Watch> begun = resume("", "", kFirstRevision);
  ASSERT_NE(begun, nullptr);
  right->history().restart(right->history().written_through());

  Watch::Batch batch;
  EXPECT_EQ(begun->next(1'000, batch), Watch::State::kLagging);
  EXPECT_THAT(batch.changes, ::testing::IsEmpty()) << "\"a\" and \"z\" have the same revision";
  EXPECT_FALSE(batch.through);
  EXPECT_EQ(resume("", "", kFirstRevision), nullptr);
  EXPECT_NE(resume("", "m", kFirstRevision), nullptr);
  feed_.replaced(left, kv::Revision(range_of("a").revision));
  EXPECT_EQ(resume("", "m", kFirstRevision), nullptr);
}

TEST_F(LineageTest, ReplicaThatWasAwayDuringAMerge_DoesNotSkipTheChangesOfTheAbsorbedRange) {
  split("t");
  put("z");
  put("a");
  split("m");
  // The middle range leaves this node, absorbs the last one elsewhere, and returns.
  Range& middle = range_of("m");
  feed_.closed(middle.id);
  feed_.closed(ranges_.extract("t").mapped().id);
  middle.revision += 10;
  feed_.open(middle.id, kv::Revision(middle.revision));
  EXPECT_EQ(resume("t", "", kFirstRevision), nullptr);
}

TEST_F(LineageTest, MergeThatCameWithASnapshot_IsNotTakenForAnEarlierOne) {
  split("t");
  split("m");
  // An earlier position would need the left range's history, and be refused for that reason.
  const uint64_t from = range_of("m").revision;
  while (range_of("z").revision <= from) put("z");
  merge("m");
  Range& left = range_of("a");
  feed_.closed(ranges_.extract("t").mapped().id);
  left.revision += 10;
  feed_.replaced(left.id, kv::Revision(left.revision));
  EXPECT_EQ(resume("t", "", kFirstRevision), nullptr);
  EXPECT_EQ(resume("t", "", from), nullptr);
}

}  // namespace
}  // namespace multiraft::service

// Retention, holds and expiry, with an agent whose hours are simulated.

#include "backup/agent/retention.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <boost/algorithm/hex.hpp>

#include "backup/agent/expiry.h"
#include "backup/agent/restore_hold.h"
#include "backup/agent/test_location.h"
#include "backup/agent/times.h"
#include "env/sim/sim_environment.h"

namespace multiraft::agent {
namespace {

using Call = storage::MemoryStorage::Call;
using ::testing::HasSubstr;

constexpr uint64_t kHourMs = 3'600'000;
constexpr uint64_t kPeriodMs = 24 * kHourMs;
/// The period, its grace, the interval of bases, and one round.
constexpr uint64_t kHistoryHoursMax = 24 + 6 + 6 + 1;

class RetentionTest : public testing::Test {
 protected:
  RetentionTest() { add_base(); }

  void restart(uint64_t keep_ms = kPeriodMs) {
    retention_.emplace(env_, storage_,
                       Retention::Options{keep_ms, [this] { return turn_; }, logger()});
    (void)round();
  }
  backup::Progress logger() {
    return [this](const std::string& line) { log_.push_back(line); };
  }
  Status round() { return retention_->apply(location_.catalog()); }
  uint64_t label_ms() { return wall_ms(env_.clock()) + clock_error_ms_; }
  void add_base() {
    tip_ = location_.add_base(label_ms(), tip_ && tip_->time_ms < label_ms() ? tip_ : std::nullopt);
  }

  /// A point each hour, and a base every six hours.
  void run_hours(int hours) {
    for (int i = 0; i < hours; ++i) {
      env_.advance(3'600 * env::kSecond);
      if (++hours_ % 6 == 0) {
        add_base();
      } else {
        tip_ = location_.add_changes(*tip_, label_ms());
      }
      (void)round();
    }
  }

  /// Each agent lives for 20 seconds, which is too short for a second round.
  void run_briefly(int agents, uint64_t keep_ms, bool is_killed) {
    for (int i = 1; i <= agents; ++i) {
      restart(keep_ms);
      env_.advance(20 * env::kSecond);
      if (i % 3 == 0) {
        add_base();
      } else {
        tip_ = location_.add_changes(*tip_, label_ms());
      }
      if (!is_killed) retention_->save_ages();
    }
  }

  uint64_t oldest_ms() { return location_.times().front(); }
  uint64_t history_hours() { return (location_.times().back() - oldest_ms()) / kHourMs; }
  int64_t logged(const std::string& text) const {
    return std::ranges::count_if(
        log_, [&](const auto& line) { return line.find(text) != std::string::npos; });
  }
  void refuse(Call refused, StatusCode code = StatusCode::kIoError) {
    storage_.set_hook([=](Call call, const std::string&) {
      return call == refused ? Status(code, "refused") : Status::ok();
    });
  }
  RestorePlan oldest_plan() { return *location_.catalog().plan(oldest_ms()); }
  ExpiryPlan expiry(uint64_t keep_ms, bool ignores_holds = false) {
    return *plan_expiry(storage_, location_.catalog(), {keep_ms, label_ms(), ignores_holds});
  }

  env::SimEnvironment env_;
  TestLocation location_;
  storage::MemoryStorage& storage_ = location_.storage;
  uint64_t clock_error_ms_ = 0;
  std::optional<Point> tip_;
  int hours_ = 0;
  Status turn_;
  std::vector<std::string> log_;
  std::optional<Retention> retention_;
};

TEST_F(RetentionTest, InterimSets_AreThinnedOut_ExceptWhileARestoreHasAHold) {
  for (size_t i = 0; i < kInterimSetsKept + 20; ++i) {
    const RunId set = location_.add_groups(label_ms() + i, label_ms() + i);
    if (i % 10 != 0) storage_.put(groups_directory(set) + "/" + kInterimFile, "");
  }
  for (size_t i = 0; i < 40; ++i) {
    const RunId set = location_.add_groups(label_ms() + 1'000, label_ms() + 1'000);
    storage_.put(groups_directory(set) + "/" + kInterimFile, "");
  }
  const std::string hold = HoldFile{tip_->segment, label_ms(), 1}.path();
  storage_.put(hold, "");
  restart();
  EXPECT_EQ(location_.catalog().group_sets().size(), 540);
  storage_.erase(hold);
  ASSERT_TRUE(round().is_ok());
  EXPECT_EQ(location_.catalog().group_sets().size(), kInterimSetsKept + 50);
}

TEST_F(RetentionTest, KeepsThePeriodAndItsGrace_AndLittleMore_AlsoAcrossRestarts) {
  restart();
  run_hours(40);
  for (int i = 0; i < 30; ++i) {
    restart();
    run_hours(2);
    EXPECT_GE(history_hours(), 30);
    EXPECT_LE(history_hours(), kHistoryHoursMax);
  }
  EXPECT_TRUE(location_.catalog().problems().empty());
  EXPECT_LE(storage_.list(kRetentionDirectory)->files.size(), 3);
  EXPECT_EQ(logged("warning"), 0);
}

TEST_F(RetentionTest, AgentsThatEndBeforeTheirSecondRound_PassOnTheirTime) {
  constexpr uint64_t kKeepMs = 240'000;
  run_briefly(60, kKeepMs, /*is_killed=*/false);
  EXPECT_GE(label_ms() - oldest_ms(), kKeepMs + grace_ms(kKeepMs));
  EXPECT_LE(label_ms() - oldest_ms(), 2 * kKeepMs);
  EXPECT_EQ(logged("warning"), 0);
}

TEST_F(RetentionTest, AgentsThatKeepBeingKilled_ReportTheBacklog_UnlikeAfterAnOutage) {
  constexpr uint64_t kKeepMs = 240'000;
  run_briefly(6, kKeepMs, /*is_killed=*/true);
  env_.advance(86'400 * env::kSecond);
  run_briefly(24, kKeepMs, /*is_killed=*/true);
  EXPECT_EQ(logged("warning"), 0);
  run_briefly(12, kKeepMs, /*is_killed=*/true);
  EXPECT_THAT(round().message(), HasSubstr("backup expire"));
  ASSERT_TRUE(expire(storage_, expiry(kKeepMs), nullptr));
  EXPECT_TRUE(round());
}

TEST_F(RetentionTest, AllClocksJumpAhead_NothingGoesBeforeItsTime) {
  restart();
  run_hours(12);
  const uint64_t first_ms = oldest_ms();
  for (int jumps = 0; jumps < 20; ++jumps) {
    clock_error_ms_ += 30 * kDayMs;
    restart();
    run_hours(1);
  }
  EXPECT_EQ(oldest_ms(), first_ms);
  run_hours(5);
  EXPECT_GT(oldest_ms(), first_ms);
}

TEST_F(RetentionTest, TwoAgentsAtOnce_DoNotCountTheTimeTwice) {
  restart();
  Retention other(env_, storage_, {kPeriodMs, [] { return Status::ok(); }, logger()});
  for (int i = 0; i < 35; ++i) {
    run_hours(1);
    ASSERT_TRUE(other.apply(location_.catalog()));
  }
  EXPECT_EQ(history_hours(), 35);
}

TEST_F(RetentionTest, WithoutNewPoints_TheLastPeriodStays) {
  restart();
  run_hours(23);
  env_.advance(100 * 86'400 * env::kSecond);
  ASSERT_TRUE(round());
  EXPECT_EQ(history_hours(), 23);
}

TEST_F(RetentionTest, ShorterKeep_OnlyWarns_UntilTheHistoryIsExpired) {
  restart();
  run_hours(20);
  restart(6 * 60'000);
  run_hours(10);
  EXPECT_EQ(history_hours(), 30);
  EXPECT_EQ(retention_->keep_ms(), kPeriodMs);
  EXPECT_EQ(logged("--keep 6m means 6 min"), 1);

  const ExpiryPlan plan = expiry(8 * kHourMs);
  EXPECT_EQ(plan.recorded_keep_ms, kPeriodMs);
  EXPECT_EQ(plan.deleted.size(), 18);
  ASSERT_TRUE(expire(storage_, plan, nullptr));
  EXPECT_EQ(location_.catalog().restore_points(), plan.kept);
  EXPECT_EQ(history_hours(), 12);
  restart(0);
  EXPECT_EQ(retention_->keep_ms(), 8 * kHourMs);
  restart(2 * kPeriodMs);
  restart(0);
  EXPECT_EQ(retention_->keep_ms(), 2 * kPeriodMs);
}

TEST_F(RetentionTest, FullLocation_IsFreedByRetention_AndByExpiry) {
  restart();
  run_hours(35);
  env_.advance(3'600 * env::kSecond);
  refuse(Call::kCreate, StatusCode::kNoSpace);
  EXPECT_TRUE(round());
  EXPECT_EQ(round().code(), StatusCode::kNoSpace);
  EXPECT_EQ(history_hours(), 29);
  EXPECT_EQ(expire(storage_, expiry(1'000), nullptr).code(), StatusCode::kNoSpace);
  EXPECT_EQ(location_.catalog().bases().size(), 1);
}

TEST_F(RetentionTest, UnfinishedArchive_GoesUnlessItIsBeingSaved_OrHasLostItsManifest) {
  restart();
  const std::string damaged = location_.base_of.at(tip_->segment);
  run_hours(6);
  const std::string unfinished = location_.base_of.at(tip_->segment);
  location_.unfinish_base(*tip_);
  storage_.erase(damaged + "/MANIFEST");
  ASSERT_TRUE(expire(storage_, expiry(kPeriodMs), nullptr));
  ASSERT_TRUE(retention_->apply(location_.catalog(), {unfinished}));
  turn_ = {StatusCode::kConflict, "another backup agent has taken over"};
  ASSERT_TRUE(round());
  EXPECT_TRUE(storage_.files().contains(unfinished + "/range-1"));
  turn_ = Status::ok();
  ASSERT_TRUE(round());
  EXPECT_FALSE(storage_.files().contains(unfinished + "/range-1"));
  EXPECT_TRUE(storage_.files().contains(damaged + "/range-1"));
}

TEST_F(RetentionTest, AgentThatFreezesBeforeItRemovesThePlan_LeavesTheBaseToItsSuccessor) {
  restart();
  run_hours(6);
  const std::string unfinished = location_.base_of.at(tip_->segment);
  location_.unfinish_base(*tip_);
  storage_.put(unfinished + "/pieces/PLAN", "");
  storage_.set_hook([&](Call call, const std::string&) {
    if (call == Call::kRemove) turn_ = {StatusCode::kConflict, "another agent has taken over"};
    return Status::ok();
  });
  ASSERT_TRUE(round());
  EXPECT_FALSE(storage_.files().contains(unfinished + "/pieces/PLAN"));
  EXPECT_TRUE(storage_.files().contains(unfinished + "/range-1"));
}

TEST_F(RetentionTest, StartThatCannotBeRead_DoesNotCostItsBase) {
  restart();
  const Point first = *tip_;
  run_hours(8);
  storage_.set_hook([&](Call call, const std::string& name) {
    const bool fails = call == Call::kRead && name == first.path();
    return fails ? Status(StatusCode::kIoError, "a bad moment") : Status::ok();
  });
  ASSERT_TRUE(round());
  storage_.set_hook(nullptr);
  EXPECT_EQ(history_hours(), 8);
}

TEST_F(RetentionTest, VolumeThatIsMissingForAWhile_GetsNoFiles_AndKeepsItsAges) {
  restart();
  run_hours(35);
  const std::map<std::string, std::string> files = storage_.files();
  for (const auto& [name, bytes] : files) storage_.erase(name);
  env_.advance(3'600 * env::kSecond);
  ASSERT_TRUE(round());
  EXPECT_TRUE(storage_.files().empty());
  for (const auto& [name, bytes] : files) storage_.put(name, bytes);
  ASSERT_TRUE(round());
  run_hours(3);
  EXPECT_LE(history_hours(), kHistoryHoursMax);
}

TEST_F(RetentionTest, SetWithTheOnlyCopyOfAGroup_OutlivesItsPeriod) {
  const GroupId group(7);
  const auto add_set = [&](bool has_copy) {
    const std::string directory = groups_directory(location_.add_groups(label_ms(), label_ms()));
    backup::Archive archive{ClusterId(5), label_ms(), {}};
    if (has_copy) {
      archive.files.push_back({"group-7", group, 1, kv::Revision(9)});
      storage_.put(directory + "/group-7", "x");
    } else {
      archive.missing.push_back(group);
    }
    storage_.put(directory + "/MANIFEST", backup::encode(archive));
    return directory;
  };
  restart();
  run_hours(1);
  const std::string replaced = add_set(true);
  run_hours(1);
  const std::string last_copy = add_set(true);
  location_.unavailable = {group};
  for (int i = 0; i < 20; ++i) {
    run_hours(3);
    add_set(false);
  }
  EXPECT_EQ(oldest_plan().copies.at(group).directory, last_copy);
  EXPECT_FALSE(storage_.files().contains(replaced + "/MANIFEST"));
  EXPECT_LE(location_.catalog().group_sets().size(), 14);
  location_.unavailable.clear();
  run_hours(45);
  EXPECT_TRUE(location_.catalog().group_sets().empty());
}

TEST_F(RetentionTest, RunningRestore_HoldsItsPointForAnyTime) {
  restart();
  run_hours(20);
  const uint64_t first_ms = oldest_ms();
  {
    const RestoreHold hold(env_, storage_, oldest_plan(), logger());
    run_hours(100);
    EXPECT_EQ(oldest_ms(), first_ms);
    EXPECT_EQ(RetentionFiles::list(storage_)->holds.size(), 1);
    EXPECT_EQ(logged("a restore still needs"), 1);
  }
  run_hours(1);
  EXPECT_LE(history_hours(), kHistoryHoursMax);
}

TEST_F(RetentionTest, InterruptedRestore_HoldsItsPointForThreeDays) {
  restart();
  run_hours(20);
  const uint64_t first_ms = oldest_ms();
  RestoreHold(env_, storage_, oldest_plan(), logger()).keep();
  run_hours(36);
  restart();
  run_hours(36);
  EXPECT_EQ(oldest_ms(), first_ms);
  run_hours(1);
  EXPECT_LE(history_hours(), kHistoryHoursMax);
  EXPECT_TRUE(RetentionFiles::list(storage_)->holds.empty());
}

TEST_F(RetentionTest, RestoreThatBeginsDuringARound_StopsIt) {
  restart();
  run_hours(35);
  const RestorePlan plan = oldest_plan();
  std::optional<RestoreHold> hold;
  const auto confirm_turn = [&] {
    hold.emplace(env_, storage_, plan, nullptr);
    return Status::ok();
  };
  Retention retention(env_, storage_, {kPeriodMs, confirm_turn, logger()});
  ASSERT_TRUE(retention.apply(location_.catalog()));
  env_.advance(3'600 * env::kSecond);
  ASSERT_TRUE(retention.apply(location_.catalog()));
  EXPECT_TRUE(hold.has_value());
  EXPECT_EQ(oldest_ms(), plan.point.time_ms);
}

TEST_F(RetentionTest, RestoreWithoutWriteAccess_IsToldHowLongItHas) {
  restart();
  run_hours(23);
  const RestorePlan plan = oldest_plan();
  refuse(Call::kCreate);
  const RestoreHold hold(env_, storage_, plan, logger());
  EXPECT_THAT(log_.back(), HasSubstr("keeps the point for at least 7 h"));
}

TEST_F(RetentionTest, Expiry_RespectsHolds_UnlessItIsToldNotTo) {
  restart();
  run_hours(20);
  const ExpiryPlan earlier = expiry(1'000);
  const RestoreHold hold(env_, storage_, *location_.catalog().plan(oldest_ms() + 8 * kHourMs), {});
  EXPECT_EQ(expire(storage_, earlier, nullptr).code(), StatusCode::kConflict);
  EXPECT_EQ(history_hours(), 20);
  EXPECT_EQ(expiry(1'000).holds.size(), 1);
  ASSERT_TRUE(expire(storage_, expiry(1'000), nullptr));
  EXPECT_EQ(history_hours(), 14);
  ASSERT_TRUE(expire(storage_, expiry(1'000, /*ignores_holds=*/true), nullptr));
  EXPECT_EQ(history_hours(), 2);
}

// pgBackRest 1439: a bucket that neither replaces nor deletes a file before a certain age.
TEST_F(RetentionTest, WriteOnceStorage_LosesItsFilesWhenItAllowsThat_WithOneWarning) {
  std::map<std::string, int> written_at;
  storage_.set_hook([&](Call call, const std::string& name) {
    const auto found = written_at.find(name);
    if (found == written_at.end()) return Status::ok();
    EXPECT_NE(call, Call::kCreate) << name;
    const bool is_locked = call == Call::kRemove && hours_ < found->second + 48;
    return is_locked ? Status(StatusCode::kIoError, "locked") : Status::ok();
  });
  restart();
  for (int i = 0; i < 100; ++i) {
    for (const auto& [name, bytes] : storage_.files()) written_at.emplace(name, hours_);
    run_hours(1);
    EXPECT_TRUE(round());
    EXPECT_TRUE(location_.catalog().problems().empty());
  }
  EXPECT_LE(location_.catalog().segments().size(), 10);
  EXPECT_EQ(logged("cannot remove old files"), 1);
  storage_.set_hook(nullptr);
}

TEST_F(RetentionTest, DamagedAges_OnlyDelayRetention) {
  restart();
  run_hours(35);
  storage_.put(RetentionFiles::list(storage_)->ages.back().path(), "MRMTAGES");
  restart();
  run_hours(29);
  EXPECT_EQ(history_hours(), 64);
  run_hours(1);
  EXPECT_LE(history_hours(), kHistoryHoursMax);
  EXPECT_EQ(logged("later than usual"), 1);
}

TEST_F(RetentionTest, LocationWithoutAges_IsAsOldAsItsUninterruptedPoints) {
  const auto add_hour = [&] {
    for (int i = 0; i < 120; ++i) {
      clock_error_ms_ += 30'000;
      tip_ = location_.add_changes(*tip_, label_ms());
    }
    clock_error_ms_ += 30 * kDayMs;
    add_base();
  };
  for (int i = 0; i < 6; ++i) add_hour();
  // Three hours cover the period, its grace and the margin; the jumps count for nothing.
  restart(kHourMs);
  EXPECT_EQ(location_.catalog().bases().size(), 4);
}

TEST(RetentionFiles, HaveTheirGoldenNamesAndBytes) {
  const std::string bytes = boost::algorithm::unhex<std::string>(
      "4d524d544147455301000000"
      "01000000610500000000000000");
  EXPECT_EQ(encode_ages({{"a", 5}}), bytes);
  EXPECT_EQ(*decode_ages(bytes), (Ages{{"a", 5}}));
  EXPECT_EQ(decode_ages(bytes + "x").status().code(), StatusCode::kCorruption);
  EXPECT_EQ(KeepFile::parse("retention/keep_0000000002_86400000"), (KeepFile{2, kDayMs}));
  EXPECT_EQ(AgesFile::parse("retention/ages_0000000003_00000000000000ab"), (AgesFile{3, 0xab}));
  EXPECT_EQ(HoldFile::parse("retention/hold_19700101T000001.000Z-0000000c_7_000000ab"),
            (HoldFile{{1'000, 12}, 7, 0xab}));
  for (const char* path : {"", "retention/keep_2_5", "retention/keep_0000000002_0",
                           "retention/keep_0000000002_5 (copy)", "retention/hold_x_7_000000ab"}) {
    EXPECT_FALSE(KeepFile::parse(path) || AgesFile::parse(path) || HoldFile::parse(path)) << path;
  }
}

}  // namespace
}  // namespace multiraft::agent

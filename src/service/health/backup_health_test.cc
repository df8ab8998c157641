#include "service/health/backup_health.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <string>
#include <vector>

#include "registry/command.h"

namespace multiraft::service {
namespace {

using registry::BackupPeriod;
using registry::BackupProgress;
using ::testing::ElementsAre;
using ::testing::HasSubstr;
using ::testing::IsEmpty;
using Event = registry::NoteBackupEvent::Type;

/// A follower that has kept the last day, and has just saved everything.
class BackupHealthTest : public ::testing::Test {
 protected:
  static constexpr uint64_t kMinuteMs = 60'000;
  static constexpr uint64_t kHourMs = 60 * kMinuteMs;
  static constexpr uint64_t kDayMs = 24 * kHourMs;
  static constexpr uint64_t kStartMs = 1'000 * kDayMs;
  static constexpr uint64_t kOldestMs = kStartMs - kDayMs;

  BackupHealthTest() {
    report({.location_id = "id1",
            .base_max_age_seconds = 10 * 3'600,
            .groups_max_age_seconds = 3'600,
            .keep_seconds = 86'400,
            .period = BackupPeriod{kOldestMs, now_ms_},
            .base_ms = now_ms_});
  }

  void report(BackupProgress progress) {
    const registry::ReportBackup command{"b", "/l", "f", "", 0, 300, now_ms_, std::move(progress)};
    ASSERT_TRUE(apply_to(backups_, command).is_ok());
  }
  void save_keys(uint64_t oldest_ms = kOldestMs) {
    report({.period = BackupPeriod{oldest_ms, now_ms_}});
  }
  void pass_while_saving_keys(uint64_t duration_ms) {
    now_ms_ += duration_ms;
    save_keys(backups_.at(0).details.contents.oldest_point_ms);
  }
  void note(Event type, const std::string& message = "", bool requests_base = true) {
    const registry::NoteBackupEvent event{"b", type, "id1", message, requests_base, now_ms_};
    ASSERT_TRUE(apply_to(backups_, event).is_ok());
  }
  std::vector<Problem> problems() const {
    std::vector<Problem> found;
    add_backup_problems(assess_backups(backups_, now_ms_), found);
    return found;
  }
  std::vector<std::string_view> codes() const {
    std::vector<std::string_view> names;
    for (const Problem& problem : problems()) names.push_back(problem.code.name());
    return names;
  }

  uint64_t now_ms_ = kStartMs;
  registry::BackupTable backups_;
};

TEST_F(BackupHealthTest, LastPoint_IsReportedOnlyOnceTheAgentHasHadItsTime) {
  backups_.at(0).checks.last_point_error = "stopping";
  backups_.at(0).checks.last_point_error_ms = now_ms_;
  EXPECT_TRUE(codes().empty());
  now_ms_ += kMinuteMs;
  EXPECT_THAT(codes(), ElementsAre("backup_last_point_failed"));
}

TEST_F(BackupHealthTest, Verification_IsOverdueFromTheFirstPromise) {
  registry::BackupChecks& checks = backups_.at(0).checks;
  checks = {.verify_max_age_seconds = 60, .verify_promised_ms = now_ms_};
  now_ms_ += 2 * kMinuteMs;
  EXPECT_THAT(codes(), ElementsAre("backup_unverified"));
  checks.scrubbed_ms = now_ms_ - kMinuteMs;
  EXPECT_TRUE(codes().empty());
}

TEST_F(BackupHealthTest, SavedBackup_IsOverdueOnlyWithoutANewerOne) {
  const registry::ReportBackup saved{
      .name = "save", .restore_point_ms = now_ms_ - 27 * kHourMs, .now_ms = now_ms_};
  ASSERT_TRUE(apply_to(backups_, saved).is_ok());
  EXPECT_TRUE(codes().empty());
  backups_.erase(backups_.begin());
  EXPECT_THAT(codes(), ElementsAre("backup_overdue"));
}

TEST_F(BackupHealthTest, FreshKeys_HideNoOverduePart) {
  report({.users_ms = now_ms_ + 1,
          .groups = {{{GroupId(7), now_ms_ + 2}, {GroupId(8), now_ms_ - kMinuteMs}}}});
  pass_while_saving_keys(kHourMs - kMinuteMs);
  EXPECT_THAT(codes(), IsEmpty());
  pass_while_saving_keys(kMinuteMs);
  ASSERT_THAT(codes(), ElementsAre("backup_groups_stale"));
  EXPECT_THAT(problems()[0].summary, HasSubstr("b (group 8)"));
  pass_while_saving_keys(10 * kHourMs);
  EXPECT_THAT(codes(),
              ElementsAre("backup_base_stale", "backup_groups_stale", "backup_users_stale"));
}

TEST_F(BackupHealthTest, PartThatIsNeverSaved_GrowsOldFromItsFirstReport) {
  pass_while_saving_keys(2 * kHourMs);
  for (int report_number = 0; report_number < 3; ++report_number) {
    report({.users_ms = 0, .groups = {{{GroupId(7)}}}});
    EXPECT_THAT(codes(), IsEmpty());
    pass_while_saving_keys(21 * kMinuteMs);
  }
  EXPECT_THAT(codes(), ElementsAre("backup_groups_stale", "backup_users_stale"));
}

TEST_F(BackupHealthTest, Error_IsAProblemOnceItLasts_UntilSomethingWorks) {
  report({.error = "disk full"});
  pass_while_saving_keys(kMinuteMs - 1);
  report({.error = "still full"});
  EXPECT_THAT(codes(), IsEmpty());
  pass_while_saving_keys(1);
  ASSERT_THAT(codes(), ElementsAre("backup_failing"));
  EXPECT_THAT(problems()[0].summary, HasSubstr("still full"));
  report({.error = ""});
  EXPECT_THAT(codes(), IsEmpty());
  EXPECT_EQ(backups_[0].details.last_error, "still full");
}

TEST_F(BackupHealthTest, FollowerThatNeverReachedItsStorage_IsReportedAtOnce) {
  backups_.clear();
  report({.error = "connection refused"});
  EXPECT_THAT(codes(), ElementsAre("backup_unreachable"));
}

TEST_F(BackupHealthTest, DateInTheFuture_HasNoAge_AndItsCorrectionLosesNoHistory) {
  report({.period = BackupPeriod{kOldestMs, now_ms_ + 30 * kDayMs}});
  EXPECT_THAT(codes(), ElementsAre("backup_in_future", "backup_stale"));
  EXPECT_EQ(assess_backups(backups_, now_ms_)[0].age_seconds, std::nullopt);
  save_keys();
  EXPECT_THAT(codes(), IsEmpty());
  report({.groups = {{{GroupId(7), now_ms_}, {GroupId(8), now_ms_ + kHourMs}}}});
  EXPECT_THAT(codes(), ElementsAre("backup_in_future"));
}

TEST_F(BackupHealthTest, RetentionShorteningAndDelayedReports_LoseNoHistory) {
  pass_while_saving_keys(kHourMs);
  save_keys(now_ms_ - kDayMs);
  report({.period = BackupPeriod{kOldestMs, now_ms_ - 5'000}});
  report({.keep_seconds = 3'600, .period = BackupPeriod{now_ms_ - kHourMs, now_ms_}});
  EXPECT_THAT(codes(), IsEmpty());
}

TEST_F(BackupHealthTest, HistoryThatDisappears_IsReported_UntilItIsAcceptedOrWouldHaveExpired) {
  for (const BackupPeriod& left : {BackupPeriod{}, BackupPeriod{kOldestMs, now_ms_ - 2 * kMinuteMs},
                                   BackupPeriod{now_ms_ - kHourMs, now_ms_}}) {
    report({.period = left});
    save_keys();
    EXPECT_THAT(codes(), ElementsAre("backup_history_lost"));
    note(Event::kLossAccepted);
    EXPECT_THAT(codes(), IsEmpty());
  }
  save_keys(now_ms_);
  pass_while_saving_keys(kDayMs + 1'000);
  EXPECT_THAT(codes(), ElementsAre("backup_base_stale"));
}

TEST_F(BackupHealthTest, FailedVerification_LastsUntilThePeriodLeavesTheDamage) {
  note(Event::kVerifyFailed, "bad file");
  note(Event::kLossAccepted);
  EXPECT_THAT(codes(), ElementsAre("backup_verify_failed"));
  note(Event::kVerifyFailed, "bad file");
  EXPECT_EQ(backups_[0].details.base_requests, 1u) << "the same damage needs no further base";
  now_ms_ += kMinuteMs;
  report({.period = BackupPeriod{now_ms_, now_ms_}, .base_requests_served = 1});
  note(Event::kVerifyFailed, "bad file", /*requests_base=*/false);
  EXPECT_THAT(codes(), ElementsAre("backup_history_lost"));
  note(Event::kVerifyFailed, "bad file");
  EXPECT_EQ(backups_[0].details.base_requests, 2u) << "new damage can have the same summary";
  EXPECT_THAT(codes(), ElementsAre("backup_verify_failed", "backup_history_lost"));
  note(Event::kVerified);
  EXPECT_THAT(codes(), ElementsAre("backup_history_lost"));
}

TEST_F(BackupHealthTest, DamageInAnOldChain_RequestsNoBase_AndCanBeAccepted) {
  note(Event::kVerifyFailed, "bad file", /*requests_base=*/false);
  EXPECT_EQ(backups_[0].details.base_requests, 0u);
  EXPECT_THAT(codes(), ElementsAre("backup_verify_failed"));
  note(Event::kLossAccepted);
  note(Event::kVerifyFailed, "bad file", /*requests_base=*/false);
  EXPECT_THAT(codes(), IsEmpty());
}

TEST_F(BackupHealthTest, FindingsOfAClockThatWasAhead_StillEnd) {
  now_ms_ += 30 * kDayMs;
  note(Event::kVerifyFailed, "bad file");
  report({.period = BackupPeriod{}});
  now_ms_ = kStartMs;
  save_keys();
  now_ms_ += kDayMs + 1'000;
  report({.period = BackupPeriod{now_ms_ - kDayMs, now_ms_}, .base_ms = now_ms_});
  EXPECT_THAT(codes(), IsEmpty());
}

TEST_F(BackupHealthTest, MissingBackup_DegradesAfterAnHour_IfItWasContinuous) {
  using registry::BackupPlaceholder;
  for (const auto kind : {BackupPlaceholder::kAfterSaved, BackupPlaceholder::kAfterContinuous}) {
    backups_.clear();
    const registry::ReportBackup restored{
        .name = "restored", .now_ms = now_ms_, .progress = BackupProgress{.placeholder = kind}};
    ASSERT_TRUE(apply_to(backups_, restored).is_ok());
    EXPECT_TRUE(problems().at(0).is_notice);
    now_ms_ += kHourMs + 1'000;
    EXPECT_EQ(problems().at(0).is_notice, kind == BackupPlaceholder::kAfterSaved);
  }
}

TEST_F(BackupHealthTest, FollowerOfAnOlderRelease_IsNotHeldToThePromisesOfItsPredecessor) {
  now_ms_ += kDayMs;
  const registry::ReportBackup old{"b", "/l", "old", "f", now_ms_, 300, now_ms_};
  ASSERT_TRUE(apply_to(backups_, old).is_ok());
  EXPECT_THAT(codes(), IsEmpty());
  EXPECT_EQ(backups_[0].details.location_id, "id1");
}

}  // namespace
}  // namespace multiraft::service

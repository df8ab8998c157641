// The records of backups, and the commands that change them.

#include <algorithm>
#include <memory>
#include <utility>

#include "base/feature.h"
#include "base/utf8.h"
#include "registry/backup.h"
#include "registry/registry.h"
#include "registry/rules.h"

namespace multiraft::registry {
namespace {

bool is_backup_id(std::string_view id) { return id.empty() || is_feed_name(id); }

/// Locations and messages are printed to terminals and logs.
std::string backup_text_fault(std::string_view what, std::string_view text, size_t bytes_max) {
  const auto is_control = [](unsigned char c) { return c < ' ' || c == 0x7f; };
  if (text.size() <= bytes_max && is_utf8(text) && std::ranges::none_of(text, is_control))
    return {};
  return std::string(what) + " must be UTF-8 of at most " + std::to_string(bytes_max) +
         " bytes, without control characters";
}

std::string backup_progress_fault(const BackupProgress& progress) {
  if (!is_backup_id(progress.location_id)) return "the id of a location " + feed_name_rule();
  const BackupPeriod period = progress.period.value_or(BackupPeriod());
  if (period.oldest_ms > period.newest_ms || (period.oldest_ms == 0 && period.newest_ms != 0)) {
    return "a period needs an oldest and a newest restore point, in that order";
  }
  if (progress.groups && progress.groups->size() > kBackupGroupsMax) {
    return "a report can list at most " + std::to_string(kBackupGroupsMax) +
           " groups: send the oldest ones";
  }
  return backup_text_fault("an error", progress.error.value_or(""), kBackupMessageBytesMax);
}

std::string backup_checks_fault(const BackupCheckReport& report) {
  if (!is_backup_id(report.epoch)) return "an epoch " + feed_name_rule();
  const auto is_gap = [](const BackupGap& gap) { return gap.from_ms != 0 && gap.until_ms != 0; };
  if (report.gaps &&
      (report.gaps->size() > kBackupGapsMax || !std::ranges::all_of(*report.gaps, is_gap))) {
    return "a report can list at most " + std::to_string(kBackupGapsMax) +
           " gaps, each with both of its times: send the newest ones";
  }
  std::string fault = backup_text_fault("a head", report.head.value_or(""), kBackupHeadBytesMax);
  if (!fault.empty()) return fault;
  return backup_text_fault("an error", report.last_point_error.value_or(""),
                           kBackupMessageBytesMax);
}

RegistryOutcome no_such_backup() {
  return not_found("there is no backup with this name; multiraftctl backup list shows them");
}

RegistryOutcome wrong_location(const BackupRecord& backup) {
  return refuse(RegistryCode::kWrongLocation,
                "backup " + backup.name + " is in the location with the id " +
                    backup.details.location_id + " (" + backup.location +
                    "), and this is another one. Check the mount or the endpoint. To begin a new "
                    "backup in its place, run multiraftctl backup forget " +
                    backup.name);
}

bool expects_head(const ReportBackup& report, const std::string& head) {
  if (!report.checks || !report.checks->head || !report.checks->previous_head) return true;
  return head == report.checks->head || head == report.checks->previous_head;
}

RegistryOutcome wrong_head(const ReportBackup& report) {
  return refuse(RegistryCode::kWrongHead,
                "the record of backup " + report.name +
                    " does not have the head that this agent has announced last. Read the record "
                    "again, and compare it with the location");
}

/// True if the record claims restore points that `next` lacks although they were to be kept.
bool loses_history(const BackupRecord& backup, const BackupPeriod& next, uint64_t keep_ms,
                   uint64_t now_ms) {
  const uint64_t newest_ms = backup.restore_point_ms;
  if (newest_ms == 0) return false;
  if (next.newest_ms == 0) return true;
  // A point in the future has only had the wrong label.
  if (newest_ms <= now_ms && next.newest_ms + kBackupTimeSlackMs < newest_ms) return true;
  const uint64_t oldest_ms = backup.details.contents.oldest_point_ms;
  if (oldest_ms == 0 || next.oldest_ms <= oldest_ms || keep_ms == 0) return false;
  // Retention keeps the last point before the period, so that all of the period can be restored.
  return next.oldest_ms + keep_ms > now_ms + std::min(kBackupTimeSlackMs, keep_ms / 4);
}

/// A part without a copy must grow old although each report, also of a new follower, lists it.
BackupPart awaited_part(GroupId group, uint64_t saved_ms, const BackupPart* before,
                        uint64_t now_ms) {
  if (saved_ms != 0) return {group, saved_ms};
  return {group, 0, before != nullptr ? std::min(before->since_ms(), now_ms) : now_ms};
}

void take_parts(BackupContents& contents, const BackupProgress& progress, uint64_t now_ms) {
  if (progress.users_ms) {
    const BackupPart* before = contents.users ? &*contents.users : nullptr;
    contents.users = awaited_part(kRegistryGroup, *progress.users_ms, before, now_ms);
  }
  if (!progress.groups) return;
  std::vector<BackupPart> groups;
  for (const BackupPart& part : *progress.groups) {
    const auto found = std::ranges::find(contents.groups, part.group, &BackupPart::group);
    const BackupPart* before = found != contents.groups.end() ? &*found : nullptr;
    groups.push_back(awaited_part(part.group, part.saved_ms, before, now_ms));
  }
  std::ranges::stable_sort(groups, {}, &BackupPart::since_ms);
  contents.group_count = std::max(progress.group_count, static_cast<uint32_t>(groups.size()));
  contents.groups = std::move(groups);
}

void take_error(BackupDetails& details, const std::string& error, uint64_t now_ms) {
  uint64_t& since_ms = details.contents.failing_since_ms;
  if (error.empty()) {
    since_ms = 0;
    return;
  }
  if (since_ms == 0 || since_ms > now_ms) since_ms = now_ms;
  details.last_error = error;
  details.last_error_ms = now_ms;
}

void take_progress(BackupRecord& backup, const BackupProgress& progress, uint64_t now_ms) {
  BackupDetails& details = backup.details;
  BackupContents& contents = details.contents;
  // A finding that was dated by a clock that has since gone back must still be able to end.
  details.history_lost_ms = std::min(details.history_lost_ms, now_ms);
  details.damage_found_ms = std::min(details.damage_found_ms, now_ms);
  const uint32_t keep_seconds = progress.keep_seconds.value_or(contents.keep_seconds);
  if (progress.period) {
    // Retention may have worked with either value since the last report.
    const uint64_t keep_ms = uint64_t{1'000} * std::min(keep_seconds, contents.keep_seconds);
    if (loses_history(backup, *progress.period, keep_ms, now_ms)) details.history_lost_ms = now_ms;
    contents.oldest_point_ms = progress.period->oldest_ms;
    backup.restore_point_ms = progress.period->newest_ms;
  }
  contents.keep_seconds = keep_seconds;
  if (progress.base_max_age_seconds) contents.base_max_age_seconds = *progress.base_max_age_seconds;
  if (progress.groups_max_age_seconds) {
    contents.groups_max_age_seconds = *progress.groups_max_age_seconds;
  }
  if (progress.base_ms) contents.base_ms = *progress.base_ms;
  take_parts(contents, progress, now_ms);
  if (progress.error) take_error(details, *progress.error, now_ms);
  if (!progress.location_id.empty()) details.location_id = progress.location_id;
  // A follower may remember the requests of a record that was deleted since.
  details.base_requests_served = std::clamp(progress.base_requests_served,
                                            details.base_requests_served, details.base_requests);
  details.placeholder = progress.placeholder;
}

void take_checks(BackupRecord& backup, const BackupCheckReport& report, uint64_t now_ms) {
  BackupChecks& checks = backup.checks;
  if (!report.epoch.empty()) {
    checks.epoch = report.epoch;
    checks.is_of_other_history = false;
  }
  if (report.head) checks.head = *report.head;
  if (report.gaps) {
    checks.gaps = *report.gaps;
    checks.gap_count = std::max(report.gap_count, static_cast<uint32_t>(checks.gaps.size()));
  }
  if (report.verify_max_age_seconds) {
    checks.verify_max_age_seconds = *report.verify_max_age_seconds;
    // An agent that keeps restarting must not postpone the time at which it is overdue.
    if (checks.verify_promised_ms == 0 || checks.verify_promised_ms > now_ms) {
      checks.verify_promised_ms = now_ms;
    }
  }
  if (report.scrubbed_ms) checks.scrubbed_ms = *report.scrubbed_ms;
  const uint64_t served = std::min(report.point_requests_served, checks.point_requests);
  if (served > checks.point_requests_served) {
    checks.point_requests_served = served;
    checks.served_point_ms = report.served_point_ms;
  }
  if (report.last_point_error) {
    checks.last_point_error = *report.last_point_error;
    checks.last_point_error_ms = checks.last_point_error.empty() ? 0 : now_ms;
  } else if (backup.restore_point_ms > checks.last_point_error_ms) {
    checks.last_point_error.clear();
    checks.last_point_error_ms = 0;
  }
}

/// An agent that knows no epochs would never renew the promises of its predecessor.
void drop_outdated_checks(BackupChecks& checks) {
  checks = {.epoch = checks.epoch,
            .head = checks.head,
            .point_requests = checks.point_requests,
            .point_requests_served = checks.point_requests_served,
            .served_point_ms = checks.served_point_ms};
}

bool is_from_agent(const ReportBackup& report) { return !report.follower.value_or("").empty(); }

/// For a report of `backup save`, or of a follower of 0.4.0.
void drop_outdated_details(BackupRecord& backup, const ReportBackup& report) {
  // Such a follower would never renew what its predecessor has reported.
  if (is_from_agent(report)) backup.details.contents = {};
  // Each `backup save` writes new files, to which earlier findings do not apply.
  const bool is_new_save = !report.follower && report.restore_point_ms != 0;
  if (is_new_save && backup.details.location_id.empty()) backup.details = {};
}

void take_verification(BackupDetails& details, const NoteBackupEvent& event) {
  details.verified_ms = event.now_ms;
  // Damaged files stay until retention removes them, and a scheduled verification finds them each
  // time. That is no news, unless it now says that the newest restore points need a repair.
  const bool needs_repair = !event.message.empty() && event.requests_base &&
                            details.damage_request <= details.base_requests_served;
  if (event.message == details.verify_error && !needs_repair) return;
  details.verify_error = event.message;
  details.damage_found_ms = event.message.empty() ? 0 : event.now_ms;
  if (event.message.empty()) {
    details.damage_request = 0;
  } else if (event.requests_base) {
    details.damage_request = ++details.base_requests;
  }
}

bool has_valid_checks(const BackupChecks& checks) {
  return backup_checks_fault({.epoch = checks.epoch,
                              .head = checks.head,
                              .gaps = checks.gaps,
                              .last_point_error = checks.last_point_error})
             .empty() &&
         checks.point_requests_served <= checks.point_requests &&
         checks.point_requests < UINT64_MAX / 2;
}

bool has_valid_details(const BackupDetails& details) {
  return is_backup_id(details.location_id) && details.contents.groups.size() <= kBackupGroupsMax &&
         backup_text_fault("", details.last_error, kBackupMessageBytesMax).empty() &&
         backup_text_fault("", details.verify_error, kBackupMessageBytesMax).empty() &&
         details.base_requests_served <= details.base_requests &&
         details.base_requests < UINT64_MAX / 2;
}

}  // namespace

std::string fault_of(const ReportBackup& report) {
  if (!is_feed_name(report.name)) return "the name of a backup " + feed_name_rule();
  if (!is_backup_id(report.follower.value_or("")) || !is_backup_id(report.replaces)) {
    return "the id of a backup agent " + feed_name_rule();
  }
  std::string fault = backup_text_fault("the location of a backup", report.location.value_or(""),
                                        kBackupLocationBytesMax);
  if (fault.empty() && report.progress) fault = backup_progress_fault(*report.progress);
  return fault.empty() && report.checks ? backup_checks_fault(*report.checks) : fault;
}

std::string fault_of(const NoteBackupEvent& event) {
  if (!is_feed_name(event.name)) return "the name of a backup " + feed_name_rule();
  if (!is_backup_id(event.location_id)) return "the id of a location " + feed_name_rule();
  if (event.message.empty() == (event.type == NoteBackupEvent::Type::kVerifyFailed)) {
    return "a failed verification needs a message, and other events take none";
  }
  return backup_text_fault("a message", event.message, kBackupMessageBytesMax);
}

bool are_valid(const BackupTable& backups) {
  for (size_t i = 0; i < backups.size(); ++i) {
    const BackupRecord& backup = backups[i];
    if (!fault_of(ReportBackup{backup.name, backup.location, backup.follower}).empty() ||
        !has_valid_details(backup.details) || !has_valid_checks(backup.checks)) {
      return false;
    }
    if (backup.reports == 0 || (i > 0 && backup.name <= backups[i - 1].name)) return false;
  }
  return backups.size() <= kBackupsMax;
}

RegistryOutcome apply_to(BackupTable& backups, const ReportBackup& report) {
  if (std::string fault = fault_of(report); !fault.empty()) return invalid(std::move(fault));
  if (report.restore_point_ms > report.now_ms &&
      report.restore_point_ms - report.now_ms > kRestorePointLeadMsMax) {
    return invalid("the restore point is more than an hour in the future: check the clocks");
  }
  auto backup = std::ranges::lower_bound(backups, report.name, {}, &BackupRecord::name);
  if (backup == backups.end() || backup->name != report.name) {
    if (!expects_head(report, "")) return wrong_head(report);
    if (backups.size() == kBackupsMax) {
      return exhausted("the cluster has records of " + std::to_string(kBackupsMax) +
                       " backups, its limit: delete one with multiraftctl backup forget");
    }
    backup = backups.insert(backup, BackupRecord{report.name});
  }
  // This comes before the turn, so that a standby with the wrong location does not wait for it.
  const std::string_view id = report.progress ? report.progress->location_id : std::string_view();
  const std::string& expected_id = backup->details.location_id;
  if (!id.empty() && !expected_id.empty() && id != expected_id) return wrong_location(*backup);
  if (backup->checks.is_of_other_history && is_from_agent(report) && !report.checks) {
    return refuse(RegistryCode::kWrongEpoch,
                  "this cluster was copied or rewound, so backup " + report.name +
                      " has another history, which this agent is too old to check. Upgrade "
                      "multiraftctl, or choose a new location");
  }
  const std::string& holder = backup->follower;
  if (!holder.empty() && holder != report.follower && holder != report.replaces) {
    return conflict("backup " + report.name + " has the agent " + holder +
                    ": if that process has ended, name it in \"replaces\"");
  }
  if (!expects_head(report, backup->checks.head)) return wrong_head(report);
  backup->restore_point_ms = std::max(backup->restore_point_ms, report.restore_point_ms);
  if (report.progress) {
    take_progress(*backup, *report.progress, report.now_ms);
  } else {
    drop_outdated_details(*backup, report);
  }
  if (report.checks) {
    take_checks(*backup, *report.checks, report.now_ms);
  } else if (is_from_agent(report)) {
    drop_outdated_checks(backup->checks);
  }
  if (report.location) backup->location = *report.location;
  if (report.follower) backup->follower = *report.follower;
  if (report.max_age_seconds) backup->max_age_seconds = *report.max_age_seconds;
  // A follower whose first base keeps failing must become stale although it reports.
  if (backup->reports == 0 || backup->restore_point_ms != 0) backup->reported_ms = report.now_ms;
  if (backup->reports == 0 || !report.progress || report.progress->renews_turn) ++backup->reports;
  const bool reports_point =
      report.restore_point_ms != 0 || (report.progress && report.progress->period);
  if (reports_point && backup->restore_point_ms != 0) {
    backup->details.placeholder = BackupPlaceholder::kNone;
    std::erase_if(backups, [](const BackupRecord& each) {
      return each.details.placeholder != BackupPlaceholder::kNone && each.restore_point_ms == 0;
    });
  }
  return done();
}

RegistryOutcome apply_to(BackupTable& backups, const NoteBackupEvent& event) {
  if (std::string fault = fault_of(event); !fault.empty()) return invalid(std::move(fault));
  const auto backup = std::ranges::find(backups, event.name, &BackupRecord::name);
  if (backup == backups.end()) return no_such_backup();
  BackupDetails& details = backup->details;
  switch (event.type) {
    case NoteBackupEvent::Type::kBaseRequested:
      ++details.base_requests;
      break;
    case NoteBackupEvent::Type::kPointRequested:
      ++backup->checks.point_requests;
      break;
    case NoteBackupEvent::Type::kLossAccepted:
      details.history_lost_ms = 0;
      // Damage to the newest restore points needs a repair, and cannot be accepted.
      if (details.damage_request <= details.base_requests_served) details.damage_found_ms = 0;
      break;
    case NoteBackupEvent::Type::kVerified:
    case NoteBackupEvent::Type::kVerifyFailed:
      if (!details.location_id.empty() && event.location_id != details.location_id) {
        return wrong_location(*backup);
      }
      take_verification(details, event);
  }
  return done();
}

RegistryOutcome apply_to(BackupTable& backups, const DeleteBackup& deletion) {
  const auto is_it = [&deletion](const BackupRecord& each) { return each.name == deletion.name; };
  return std::erase_if(backups, is_it) == 0 ? no_such_backup() : done();
}

template <class Command>
RegistryOutcome Registry::change_backups(const Command& command) {
  BackupTable backups = *view_->backups();
  RegistryOutcome outcome = apply_to(backups, command);
  if (outcome.changed) edit().backups_ = std::make_shared<const BackupTable>(std::move(backups));
  return outcome;
}

RegistryOutcome Registry::run(const ReportBackup& c) {
  if (view_->empty()) return no_cluster();
  const std::string epoch = view_->epoch().text();
  if (c.checks && is_feed_name(c.checks->epoch) && c.checks->epoch != epoch) {
    return refuse(RegistryCode::kWrongEpoch,
                  "the agent is saving the epoch " + c.checks->epoch +
                      ", but the cluster is now in the epoch " + epoch +
                      ". Start the agent again to learn whether its location can continue");
  }
  BackupTable backups = *view_->backups();
  RegistryOutcome outcome = apply_to(backups, c);
  if (!outcome.changed) return outcome;
  const auto backup = std::ranges::find(backups, c.name, &BackupRecord::name);
  if (backup != backups.end() && is_from_agent(c) &&
      has_feature(view_->cluster_version(), Feature::kBackupChecks)) {
    backup->checks.is_agent_old = !c.checks || c.checks->agent_version < view_->cluster_version();
  }
  edit().backups_ = std::make_shared<const BackupTable>(std::move(backups));
  return outcome;
}
RegistryOutcome Registry::run(const NoteBackupEvent& c) { return change_backups(c); }
RegistryOutcome Registry::run(const DeleteBackup& c) { return change_backups(c); }

}  // namespace multiraft::registry

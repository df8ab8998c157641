#pragma once
// The responses below /v1/backups.

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "responses/fields.h"

namespace multiraft::responses {

struct SavedGroup {
  static constexpr std::string_view kSchema = "SavedGroup";
  uint64_t id = 0;
  std::optional<std::string> saved_at{};

  static void fields(auto& io, auto& self) {
    io(kDigits, "id", self.id);
    io(kTime, "saved_at", self.saved_at, "When it was last saved or found unchanged");
  }
};

struct BackupGap {
  static constexpr std::string_view kSchema = "BackupGap";
  std::string from{};
  std::string until{};

  static void fields(auto& io, auto& self) {
    io(kTime, "from", self.from, "The last restore point before the gap");
    io(kTime, "until", self.until, "The first restore point after it");
  }
};

struct BackupRecord {
  static constexpr std::string_view kSchema = "BackupRecord";
  std::string name{};
  std::string location{};
  std::string follower{};
  uint64_t reports = 0;
  std::string reported_at{};
  std::optional<std::string> restore_point{};
  std::optional<uint64_t> age_seconds{};
  uint64_t max_age = 0;
  bool stale = false;
  std::optional<std::vector<std::string>> problems{};
  std::optional<std::string> now{};
  std::optional<bool> detailed{};
  std::optional<std::string> location_id{};
  std::optional<std::string> oldest_point{};
  std::optional<uint64_t> keep{};
  std::optional<std::string> base_at{};
  std::optional<uint64_t> base_max_age{};
  std::optional<std::string> users_at{};
  std::optional<std::vector<SavedGroup>> groups{};
  std::optional<uint64_t> group_count{};
  std::optional<uint64_t> groups_max_age{};
  std::optional<bool> failing{};
  std::optional<std::string> last_error{};
  std::optional<std::string> last_error_at{};
  std::optional<uint64_t> base_requests{};
  std::optional<uint64_t> base_requests_served{};
  std::optional<bool> damaged{};
  std::optional<std::string> verified_at{};
  std::optional<std::string> verify_error{};
  std::optional<std::string> history_lost_at{};
  std::optional<std::string> cluster_epoch{};
  std::optional<std::string> cluster_epoch_parent{};
  std::optional<std::string> cluster_epoch_began_at{};
  std::optional<bool> epoch_of_restore{};
  std::optional<uint64_t> access_digest{};
  std::optional<std::string> epoch{};
  std::optional<std::string> head{};
  std::optional<std::vector<BackupGap>> gaps{};
  std::optional<uint64_t> gap_count{};
  std::optional<uint64_t> verify_max_age{};
  std::optional<std::string> scrubbed_at{};
  std::optional<uint64_t> point_requests{};
  std::optional<uint64_t> point_requests_served{};
  std::optional<std::string> served_point{};
  std::optional<std::string> last_point_error{};

  static void fields(auto& io, auto& self) {
    io(kText, "name", self.name);
    io(kText, "location", self.location);
    io(kText, "follower", self.follower,
       "The id of the only backup agent that may report. Empty if any may");
    io(kCount, "reports", self.reports, "How many reports have renewed the agent's turn");
    io(kTime, "reported_at", self.reported_at);
    io(kTime, "restore_point", self.restore_point,
       "The newest time that can be restored. Absent until there is one");
    io(kCount, "age_seconds", self.age_seconds,
       "Of the restore point. Absent if that is in the future");
    io(kCount, "max_age", self.max_age, "In seconds; 0 if the backup never counts as stale");
    io(kFlag, "stale", self.stale);
    io(kText, "problems", self.problems, "The codes of its problems in health");
    io(kTime, "now", self.now, "The clock of the responding node");
    io(kFlag, "detailed", self.detailed,
       "false below cluster version 6, where the following fields are absent");
    io(kText, "location_id", self.location_id, "Empty until an agent has reached the location");
    io(kTime, "oldest_point", self.oldest_point,
       "Each restore point from this one to the newest can be restored");
    io(kCount, "keep", self.keep, "In seconds");
    io(kTime, "base_at", self.base_at, "Of the newest complete base");
    io(kCount, "base_max_age", self.base_max_age, "In seconds");
    io(kTime, "users_at", self.users_at, "When the users were last saved or found unchanged");
    io(kObject, "groups", self.groups,
       "The 64 groups and stores with the oldest copies, the oldest first");
    io(kCount, "group_count", self.group_count, "Of all groups and stores");
    io(kCount, "groups_max_age", self.groups_max_age, "In seconds; also for the users");
    io(kFlag, "failing", self.failing, "The last error persists");
    io(kText, "last_error", self.last_error);
    io(kTime, "last_error_at", self.last_error_at);
    io(kCount, "base_requests", self.base_requests, "How often a base was requested");
    io(kCount, "base_requests_served", self.base_requests_served,
       "How many of these requests the newest base has met");
    io(kFlag, "damaged", self.damaged,
       "A verification has failed, and no base has been saved in response yet");
    io(kTime, "verified_at", self.verified_at, "Of the last verification");
    io(kText, "verify_error", self.verify_error, "Absent if the last verification has passed");
    io(kTime, "history_lost_at", self.history_lost_at,
       "When restore points disappeared that were to be kept");
    io(kText, "cluster_epoch", self.cluster_epoch,
       "The cluster's present epoch. This and the following fields need cluster version 7");
    io(kText, "cluster_epoch_parent", self.cluster_epoch_parent, "The epoch before that one");
    io(kTime, "cluster_epoch_began_at", self.cluster_epoch_began_at, "Absent for the first epoch");
    io(kFlag, "epoch_of_restore", self.epoch_of_restore, "A restore has begun the present epoch");
    io(kDigits, "access_digest", self.access_digest,
       "Changes with the cluster's users, tokens, revocations and rules");
    io(kText, "epoch", self.epoch, "The epoch that the agent has saved last");
    io(kText, "head", self.head, "What the agent has announced that it will write");
    io(kObject, "gaps", self.gaps, "The 32 newest periods without restore points, oldest first");
    io(kCount, "gap_count", self.gap_count, "Of all such periods");
    io(kCount, "verify_max_age", self.verify_max_age, "In seconds");
    io(kTime, "scrubbed_at", self.scrubbed_at,
       "When the agent's last complete verification of all files began");
    io(kCount, "point_requests", self.point_requests, "How often a restore point was requested");
    io(kCount, "point_requests_served", self.point_requests_served,
       "How many of these requests have been met");
    io(kTime, "served_point", self.served_point, "The restore point that has met them");
    io(kText, "last_point_error", self.last_point_error,
       "Why an agent that was stopping has not saved its last restore point");
  }
};

struct BackupRecords {
  static constexpr std::string_view kSchema = "BackupRecords";
  std::vector<BackupRecord> backups{};

  static void fields(auto& io, auto& self) {
    io(kObject, "backups", self.backups, "Sorted by name");
  }
};

}  // namespace multiraft::responses

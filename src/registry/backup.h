#pragma once
// What the registry knows about the backups of the cluster. Clients make the backups and report
// them; the cluster never reads their locations. Times are milliseconds since 1970, and 0 is
// "none".

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "base/field_codec.h"
#include "multiraft/types.h"

namespace multiraft::registry {

struct RegistryOutcome;

inline constexpr size_t kBackupsMax = 64;
inline constexpr size_t kBackupLocationBytesMax = 2048;
inline constexpr size_t kBackupMessageBytesMax = 1024;
/// The oldest groups decide about health, so a record needs no others.
inline constexpr size_t kBackupGroupsMax = 64;
inline constexpr size_t kBackupGapsMax = 32;
inline constexpr size_t kBackupHeadBytesMax = 256;
/// ReportBackup::restore_point_ms never moves back, so a mistake in it would last until that time.
inline constexpr uint64_t kRestorePointLeadMsMax = 3'600'000;
/// Two times may be this far out of order because of clock offsets or a delayed report.
inline constexpr uint64_t kBackupTimeSlackMs = 60'000;

/// An explicit group, an etcd store, or the users (group 0).
struct BackupPart {
  GroupId group = {};
  uint64_t saved_ms = 0;    ///< When it was last saved or found unchanged.
  uint64_t awaited_ms = 0;  ///< Without a copy: when it was first reported. The registry sets it.

  /// The time from which its age counts.
  uint64_t since_ms() const { return saved_ms != 0 ? saved_ms : awaited_ms; }

  static constexpr size_t kEncodedBytesMin = 24;
  friend bool operator==(const BackupPart&, const BackupPart&) = default;
};

/// A restore leaves a record that stands for the backup which the new cluster lacks. It is deleted
/// when any other record reports a restore point.
enum class BackupPlaceholder : uint8_t { kNone, kAfterSaved, kAfterContinuous };
constexpr BackupPlaceholder last_of(BackupPlaceholder) {
  return BackupPlaceholder::kAfterContinuous;
}

/// What a follower promises and has saved. A limit of 0 promises nothing.
struct BackupContents {
  uint32_t base_max_age_seconds = 0;
  uint32_t groups_max_age_seconds = 0;  ///< Also for the users.
  uint32_t keep_seconds = 0;
  uint64_t oldest_point_ms = 0;
  uint64_t base_ms = 0;
  std::optional<BackupPart> users = {};
  std::vector<BackupPart> groups = {};  ///< The oldest first.
  uint32_t group_count = 0;
  uint64_t failing_since_ms = 0;
  friend bool operator==(const BackupContents&, const BackupContents&) = default;
};

/// The part of a record that needs cluster version 6.
struct BackupDetails {
  std::string location_id = {};
  BackupContents contents = {};
  std::string last_error = {};
  uint64_t last_error_ms = 0;
  // -- Requests for a base are numbered from 1.
  uint64_t base_requests = 0;
  uint64_t base_requests_served = 0;
  uint64_t damage_request = 0;  ///< The last request that a failed verification has made.
  // -- The last verification.
  uint64_t verified_ms = 0;
  std::string verify_error = {};
  uint64_t damage_found_ms = 0;  ///< When `verify_error` was first reported.
  uint64_t history_lost_ms = 0;  ///< When restore points disappeared that were to be kept.
  BackupPlaceholder placeholder = BackupPlaceholder::kNone;
  friend bool operator==(const BackupDetails&, const BackupDetails&) = default;
};

/// The times of two restore points between which no agent has saved any.
struct BackupGap {
  uint64_t from_ms = 0;
  uint64_t until_ms = 0;

  static constexpr size_t kEncodedBytesMin = 16;
  friend bool operator==(const BackupGap&, const BackupGap&) = default;
};

/// The part of a record that needs cluster version 7.
struct BackupChecks {
  std::string epoch = {};  ///< The Epoch::text() of what the agent has saved last.
  /// What the agent is about to write. A location that has more belongs to another history.
  std::string head = {};
  /// The cluster was copied or rewound, and no agent has saved the present epoch since.
  bool is_of_other_history = false;
  bool is_agent_old = false;         ///< It does not know the cluster's version.
  std::vector<BackupGap> gaps = {};  ///< The newest ones, oldest first.
  uint32_t gap_count = 0;
  // -- The agent's own verification.
  uint32_t verify_max_age_seconds = 0;  ///< 0 promises nothing.
  uint64_t verify_promised_ms = 0;      ///< Its age counts from here until there is one.
  uint64_t scrubbed_ms = 0;             ///< When the last complete pass over all files began.
  // -- Requests for a restore point are numbered from 1.
  uint64_t point_requests = 0;
  uint64_t point_requests_served = 0;
  uint64_t served_point_ms = 0;
  // -- The restore point of an agent that is stopping, until that or a later one is saved.
  std::string last_point_error = {};
  uint64_t last_point_error_ms = 0;
  friend bool operator==(const BackupChecks&, const BackupChecks&) = default;
};

struct BackupRecord {
  std::string name;  ///< Follows the rules for the names of feeds.
  std::string location = {};
  std::string follower = {};  ///< The id of the only process that may report. Empty: any may.
  uint64_t reports = 0;       ///< How many reports have renewed the follower's turn.
  uint64_t reported_ms = 0;
  uint64_t restore_point_ms = 0;  ///< The newest time that can be restored.
  uint32_t max_age_seconds = 0;   ///< 0: the backup never counts as stale.
  BackupDetails details = {};     ///< Has its own section in a snapshot.
  BackupChecks checks = {};       ///< So has this.

  bool has_details() const { return details != BackupDetails(); }

  static constexpr size_t kEncodedBytesMin = 40;
  friend bool operator==(const BackupRecord&, const BackupRecord&) = default;
};

using BackupTable = std::vector<BackupRecord>;  ///< Sorted by name.

/// True if commands can have produced the table.
bool are_valid(const BackupTable& backups);

/// Each restore point between the two can be restored. Both are 0 if there is none.
struct BackupPeriod {
  uint64_t oldest_ms = 0;
  uint64_t newest_ms = 0;
  friend bool operator==(const BackupPeriod&, const BackupPeriod&) = default;
};

/// The part of a report that needs cluster version 6. The record keeps what is absent.
struct BackupProgress {
  std::string location_id = {};
  bool renews_turn = true;
  std::optional<uint32_t> base_max_age_seconds = {};
  std::optional<uint32_t> groups_max_age_seconds = {};
  std::optional<uint32_t> keep_seconds = {};
  std::optional<BackupPeriod> period = {};  ///< It may shrink.
  std::optional<uint64_t> base_ms = {};
  std::optional<uint64_t> users_ms = {};
  std::optional<std::vector<BackupPart>> groups = {};
  uint32_t group_count = 0;  ///< If there are more than `groups` lists.
  uint64_t base_requests_served = 0;
  std::optional<std::string> error = {};  ///< Empty: nothing fails any more.
  BackupPlaceholder placeholder = BackupPlaceholder::kNone;
  friend bool operator==(const BackupProgress&, const BackupProgress&) = default;
};

/// The part of a report that needs cluster version 7. The record keeps what is absent.
struct BackupCheckReport {
  uint32_t agent_version = 0;  ///< The newest cluster version that the agent knows.
  std::string epoch = {};      ///< kWrongEpoch unless it is empty, or that of the cluster.
  std::optional<std::string> head = {};
  /// With `head`: kWrongHead unless the record has one of the two. A delayed report thus cannot
  /// move the head back, and an agent notices that its cluster was rewound while it ran.
  std::optional<std::string> previous_head = {};
  std::optional<std::vector<BackupGap>> gaps = {};
  uint32_t gap_count = 0;  ///< If there are more than `gaps` lists.
  std::optional<uint32_t> verify_max_age_seconds = {};
  std::optional<uint64_t> scrubbed_ms = {};
  uint64_t point_requests_served = 0;
  uint64_t served_point_ms = 0;
  std::optional<std::string> last_point_error = {};  ///< Empty: the point is saved.
  friend bool operator==(const BackupCheckReport&, const BackupCheckReport&) = default;
};

/// Adds a record, or updates the given fields of one. kConflict: the record has a follower that is
/// neither `follower` nor `replaces`. kWrongLocation: it has another location id.
struct ReportBackup {
  std::string name;
  std::optional<std::string> location = {};
  std::optional<std::string> follower = {};
  std::string replaces = {};
  uint64_t restore_point_ms = 0;  ///< Ignored unless it is newer than that of the record.
  std::optional<uint32_t> max_age_seconds = {};
  uint64_t now_ms = 0;
  std::optional<BackupProgress> progress = {};
  std::optional<BackupCheckReport> checks = {};
  friend bool operator==(const ReportBackup&, const ReportBackup&) = default;
};

/// What an operator's command tells an existing record. It needs no turn.
struct NoteBackupEvent {
  enum class Type : uint8_t {
    kBaseRequested,
    kVerified,
    kVerifyFailed,
    kLossAccepted,
    kPointRequested
  };
  std::string name;
  Type type = Type::kBaseRequested;
  std::string location_id = {};  ///< Of the location that was verified.
  std::string message = {};      ///< For kVerifyFailed.
  bool requests_base = true;     ///< For kVerifyFailed: false if the newest chain is intact.
  uint64_t now_ms = 0;
  friend bool operator==(const NoteBackupEvent&, const NoteBackupEvent&) = default;
};
constexpr NoteBackupEvent::Type last_of(NoteBackupEvent::Type) {
  return NoteBackupEvent::Type::kPointRequested;
}

struct DeleteBackup {
  std::string name;
  friend bool operator==(const DeleteBackup&, const DeleteBackup&) = default;
};

/// These explain why no record can accept the command, and are empty if one can.
std::string fault_of(const ReportBackup& report);
std::string fault_of(const NoteBackupEvent& event);

/// The rules of the commands, as pure functions. A command that is refused changes nothing.
RegistryOutcome apply_to(BackupTable& backups, const ReportBackup& report);
RegistryOutcome apply_to(BackupTable& backups, const NoteBackupEvent& event);
RegistryOutcome apply_to(BackupTable& backups, const DeleteBackup& deletion);

template <class Io, MaybeConst<BackupPart> T>
void fields(Io& io, T& part) {
  io(part.group, part.saved_ms, part.awaited_ms);
}
template <class Io, MaybeConst<BackupContents> T>
void fields(Io& io, T& c) {
  io(c.base_max_age_seconds, c.groups_max_age_seconds, c.keep_seconds, c.oldest_point_ms, c.base_ms,
     c.users, c.groups, c.group_count, c.failing_since_ms);
}
template <class Io, MaybeConst<BackupDetails> T>
void fields(Io& io, T& d) {
  io(d.location_id, d.contents, d.last_error, d.last_error_ms, d.base_requests,
     d.base_requests_served, d.damage_request, d.verified_ms, d.verify_error, d.damage_found_ms,
     d.history_lost_ms, d.placeholder);
}
template <class Io, MaybeConst<BackupRecord> T>
void fields(Io& io, T& backup) {
  io(backup.name, backup.location, backup.follower, backup.reports, backup.reported_ms,
     backup.restore_point_ms, backup.max_age_seconds);
}
template <class Io, MaybeConst<BackupGap> T>
void fields(Io& io, T& gap) {
  io(gap.from_ms, gap.until_ms);
}
template <class Io, MaybeConst<BackupChecks> T>
void fields(Io& io, T& c) {
  io(c.epoch, c.head, c.is_of_other_history, c.is_agent_old, c.gaps, c.gap_count,
     c.verify_max_age_seconds, c.verify_promised_ms, c.scrubbed_ms, c.point_requests,
     c.point_requests_served, c.served_point_ms, c.last_point_error, c.last_point_error_ms);
}
template <class Io, MaybeConst<BackupCheckReport> T>
void fields(Io& io, T& r) {
  io(r.agent_version, r.epoch, r.head, r.previous_head, r.gaps, r.gap_count,
     r.verify_max_age_seconds, r.scrubbed_ms, r.point_requests_served, r.served_point_ms,
     r.last_point_error);
}
template <class Io, MaybeConst<BackupPeriod> T>
void fields(Io& io, T& period) {
  io(period.oldest_ms, period.newest_ms);
}
template <class Io, MaybeConst<BackupProgress> T>
void fields(Io& io, T& p) {
  io(p.location_id, p.renews_turn, p.base_max_age_seconds, p.groups_max_age_seconds, p.keep_seconds,
     p.period, p.base_ms, p.users_ms, p.groups, p.group_count, p.base_requests_served, p.error,
     p.placeholder);
}

}  // namespace multiraft::registry

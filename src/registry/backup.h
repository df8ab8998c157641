#pragma once
// What the registry knows about the backups of the cluster. Clients make the backups and report
// them; the cluster never reads their locations.

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "base/field_codec.h"

namespace multiraft::registry {

inline constexpr size_t kBackupsMax = 64;
inline constexpr size_t kBackupLocationBytesMax = 2048;
/// A restore point never moves back, so one from the future would hide a stale backup until then.
inline constexpr uint64_t kRestorePointLeadMsMax = 3'600'000;

struct BackupRecord {
  std::string name;  ///< Follows the rules for the names of feeds.
  std::string location = {};
  std::string follower = {};  ///< The id of the only process that may report. Empty: any may.
  uint64_t reports = 0;       ///< How many reports have been accepted.
  uint64_t reported_ms = 0;
  uint64_t restore_point_ms = 0;  ///< The newest time that can be restored. 0: none yet.
  uint32_t max_age_seconds = 0;   ///< 0: the backup never counts as stale.

  static constexpr size_t kEncodedBytesMin = 40;
  friend bool operator==(const BackupRecord&, const BackupRecord&) = default;
};

template <class Io, MaybeConst<BackupRecord> T>
void fields(Io& io, T& backup) {
  io(backup.name, backup.location, backup.follower, backup.reports, backup.reported_ms,
     backup.restore_point_ms, backup.max_age_seconds);
}

using BackupTable = std::vector<BackupRecord>;  ///< Sorted by name.

/// True if commands can have produced the table.
bool are_valid(const BackupTable& backups);

/// Adds a record, or updates the given fields of one. kConflict: the record has a follower that is
/// neither `follower` nor `replaces`.
struct ReportBackup {
  std::string name;
  std::optional<std::string> location = {};
  std::optional<std::string> follower = {};
  std::string replaces = {};
  uint64_t restore_point_ms = 0;  ///< Ignored unless it is newer than that of the record.
  std::optional<uint32_t> max_age_seconds = {};
  uint64_t now_ms = 0;
  friend bool operator==(const ReportBackup&, const ReportBackup&) = default;
};

/// Explains why no record can have this name, location or follower. Empty if one can.
std::string fault_of(const ReportBackup& report);

struct DeleteBackup {
  std::string name;
  friend bool operator==(const DeleteBackup&, const DeleteBackup&) = default;
};

}  // namespace multiraft::registry

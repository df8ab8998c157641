#pragma once
// Whether a backup belongs to the cluster that a command is about to change with it.

#include <cstdint>
#include <optional>
#include <string>

#include "multiraft/client.h"
#include "multiraft/status.h"
#include "multiraft/types.h"
#include "registry/restore.h"

namespace multiraft::backup {

/// The epoch of a cluster that was never copied or restored, and of all backups of 0.5.0.
inline constexpr const char* kFirstEpochText = "1";

/// The history that a backup was saved from.
struct BackupOrigin {
  ClusterId cluster;
  std::string epoch = kFirstEpochText;
  uint64_t taken_ms = 0;
};

/// What a cluster says about its own history.
struct ClusterHistory {
  ClusterId cluster;
  /// Empty if the user lacks the role to read it. `restores` is then empty too.
  std::optional<std::string> epoch = kFirstEpochText;
  registry::Restores restores = {};
};

enum class Relation : uint8_t {
  kSameHistory,
  kRestoredFrom,  ///< The cluster was made by a full restore of a backup from that history.
  kOtherEpoch,    ///< One of the two was copied, rewound or restored, and they have the same id.
  kOtherCluster,
  kHidden,  ///< The user may not read what would show that they are related.
};

Relation relation_of(const BackupOrigin& backup, const ClusterHistory& cluster);

/// Ok for kSameHistory and kRestoredFrom. Otherwise kConflict, with a message that names both
/// histories and --other-cluster. `name` is that of the backup.
Status check_related(const std::string& name, const BackupOrigin& backup,
                     const ClusterHistory& cluster);

/// Blocks. Works for every user, but learns only the cluster's id without the role monitor.
Result<ClusterHistory> ask_history(client::Client& client);

}  // namespace multiraft::backup

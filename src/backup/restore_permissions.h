#pragma once
// What a restore may do to a cluster that is not new. Pure functions.

#include <cstddef>
#include <string>

#include "multiraft/status.h"
#include "registry/restore.h"

namespace multiraft::backup {

/// Each is one flag of `backup restore`, and none implies another. They are checked when a restore
/// begins, so resuming it needs none of them.
struct RestorePermissions {
  bool merges = false;              ///< The target may have keys, which stay as they are.
  bool uses_other_cluster = false;  ///< A cluster in use may get the backup of an unrelated one.
  bool adds_users = false;          ///< A cluster in use may get the users of the backup.
};

/// What a restore has found in the cluster before it begins.
struct RestoreTarget {
  std::string use = {};       ///< Like "group 7 has keys". Empty if the cluster has no data.
  std::string occupied = {};  ///< The same for the keys that the restore closes.
  Status relation = {};       ///< See check_related().
  size_t saved_users = 0;     ///< How many users the restore would bring.
};

/// kConflict names every permission that is missing, because each attempt reads the whole backup.
Status check_permissions(const RestoreTarget& target, const RestorePermissions& permissions);

/// True if a full restore has brought the users of the cluster `saved` before. Whatever is missing
/// of them was withdrawn here, so no later restore brings them again.
bool has_received_users(const registry::Restores& restores, ClusterId saved);

}  // namespace multiraft::backup

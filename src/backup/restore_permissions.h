#pragma once
// What a restore may do to its cluster. Pure functions.

#include <cstddef>
#include <string>
#include <string_view>

#include "multiraft/status.h"
#include "registry/restore.h"

namespace multiraft::backup {

/// Each is one flag of `backup restore`, and none implies another. The first two are checked when a
/// restore begins. The choice of users is not recorded, so each run must make it.
struct RestorePermissions {
  bool merges = false;              ///< The target may have keys, which stay as they are.
  bool uses_other_cluster = false;  ///< A cluster in use may get the backup of an unrelated one.
  bool adds_users = false;          ///< The credentials in the backup may work in this cluster.
  bool omits_users = false;         ///< They are left out.
};

/// The credentials that a restore would make valid, if they are another cluster's or may have been
/// withdrawn.
struct SavedCredentials {
  size_t users = 0;
  size_t stores = 0;  ///< Those with a client CA.
};

/// How the program that restores spells the two choices.
struct UserFlags {
  std::string_view add = "--add-users";
  std::string_view omit = "--no-users";
};

/// kConflict if there are credentials, and the operator has not said what becomes of them.
Status check_user_choice(const SavedCredentials& saved, const RestorePermissions& permissions,
                         const UserFlags& flags = {});

/// What a restore has found in the cluster before it begins.
struct RestoreTarget {
  std::string use = {};       ///< Like "group 7 has keys". Empty if the cluster has no data.
  std::string occupied = {};  ///< The same for the keys that the restore closes.
  Status relation = {};       ///< See check_related().
  SavedCredentials credentials = {};
};

/// kConflict names every permission that is missing, because each attempt reads the whole backup.
Status check_permissions(const RestoreTarget& target, const RestorePermissions& permissions);

/// True if a full restore has brought or omitted the users of the cluster `saved` before.
/// Whatever is missing of them was left out or withdrawn here, so no later restore brings them
/// again.
bool has_received_users(const registry::Restores& restores, ClusterId saved);

}  // namespace multiraft::backup

#include "backup/restore_permissions.h"

#include <absl/strings/str_cat.h>
#include <absl/strings/str_join.h>

#include <algorithm>
#include <vector>

namespace multiraft::backup {

Status check_user_choice(const SavedCredentials& saved, const RestorePermissions& permissions,
                         const UserFlags& flags) {
  if (permissions.adds_users || permissions.omits_users) return Status::ok();
  std::vector<std::string> kinds;
  if (saved.users > 0) kinds.push_back(absl::StrCat("users (", saved.users, ")"));
  if (saved.stores > 0)
    kinds.push_back(absl::StrCat("stores with a client CA (", saved.stores, ")"));
  if (kinds.empty()) return Status::ok();
  return {StatusCode::kConflict,
          absl::StrCat("the backup has ", absl::StrJoin(kinds, " and "),
                       ", whose credentials would work in this cluster, including any that were "
                       "revoked after the backup's last copy of them. To accept that, as when this "
                       "cluster replaces the saved one, add ",
                       std::string(flags.add), ". To leave them out, as for a test copy, add ",
                       std::string(flags.omit))};
}

Status check_permissions(const RestoreTarget& target, const RestorePermissions& permissions) {
  std::vector<std::string> reasons;
  const bool is_in_use = !target.use.empty();
  if (is_in_use && !target.relation && !permissions.uses_other_cluster) {
    reasons.push_back(target.relation.message());
  }
  if (!target.occupied.empty() && !permissions.merges) {
    reasons.push_back("the target is not empty: " + target.occupied +
                      ". To keep its keys and add the other keys of the backup, add --merge. The "
                      "result mixes two states, and has the keys that were deleted since");
  }
  if (const Status chosen = check_user_choice(target.credentials, permissions); !chosen) {
    reasons.push_back(chosen.message());
  }
  if (reasons.empty()) return Status::ok();
  return {StatusCode::kConflict, absl::StrJoin(reasons, ". Also, ")};
}

bool has_received_users(const registry::Restores& restores, ClusterId saved) {
  return std::ranges::any_of(restores, [saved](const registry::RestoreRecord& restore) {
    return restore.is_full() && restore.state == registry::RestoreState::kFinished &&
           restore.source.cluster == saved;
  });
}

}  // namespace multiraft::backup

#include "backup/restore_permissions.h"

#include <absl/strings/str_join.h>

#include <algorithm>
#include <vector>

namespace multiraft::backup {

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
  if (target.saved_users > 0 && is_in_use && !permissions.adds_users) {
    reasons.push_back("the backup has users (" + std::to_string(target.saved_users) +
                      "), which would get access to a cluster that already has keys. To allow "
                      "that, add --add-users. To restore only data, choose it with "
                      "--start '' and --only");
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

#include "cluster/lifecycle/version_hold.h"

#include <string>

namespace multiraft::cluster {

Status check_hold(uint32_t hold, uint32_t cluster_version) {
  if (hold == 0) return Status::ok();
  const auto refuse = [hold](const std::string& why) {
    return Status(StatusCode::kInvalidArgument,
                  "hold_cluster_version is " + std::to_string(hold) + ", " + why);
  };
  if (hold > kNewestClusterVersion) {
    return refuse("but must be 0, or from " + std::to_string(kMinimumServingVersion) + " to " +
                  std::to_string(kNewestClusterVersion));
  }
  if (hold < kMinimumServingVersion) {
    return refuse("and this release serves no clients at that version. " + upgrade_path());
  }
  if (cluster_version == 0) return Status::ok();
  // A hold promises that the operator can return to the release that the cluster runs now.
  if (cluster_version < kMinimumServingVersion) {
    return refuse("but this node was last at cluster version " + std::to_string(cluster_version) +
                  ", which this release cannot hold. " + upgrade_path());
  }
  if (hold == kNewestClusterVersion && cluster_version < hold) {
    return refuse("which would make the upgrade final. Set hold_cluster_version to " +
                  std::to_string(cluster_version) + ", or remove it to finalize the upgrade");
  }
  return Status::ok();
}

bool must_save_version(uint32_t hold, uint32_t saved, uint32_t seen) {
  // A new member replays the registry from its beginning. If it saved an old version on the way and
  // then crashed, check_hold() would refuse its next start.
  if (hold != 0 && saved == 0 && seen < kMinimumServingVersion) return false;
  return saved < seen;
}

}  // namespace multiraft::cluster

#include "base/version_range.h"

namespace multiraft {

std::string version_conflict(NodeId node, const VersionRange& versions, uint32_t cluster_version) {
  const bool too_old = versions.max < cluster_version;
  return "the cluster is at version " + std::to_string(cluster_version) +
         ", but the binary of node " + to_string(node) + " supports " + to_string(versions) +
         (too_old ? ": start the node with the version of multiraft that the other nodes run"
                  : ": upgrade the cluster in smaller steps, first to a version of multiraft that "
                    "supports both");
}

std::string upgrade_path() {
  const std::string release(kIntermediateRelease);
  return "A rolling upgrade must start from multiraft " + release + " at cluster version " +
         std::to_string(kOldestPeerVersion) +
         ". Either stop all nodes and start them with the new release, without a hold, or first "
         "upgrade all nodes to " +
         release + ", remove their hold, and remove those that stay down (docs/operate/upgrade.md)";
}

}  // namespace multiraft

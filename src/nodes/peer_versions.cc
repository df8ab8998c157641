#include "nodes/peer_versions.h"

#include <string>
#include <utility>

#include "base/cluster_version.h"
#include "base/version_range.h"

namespace multiraft::nodes {

PeerVersions::PeerVersions(uint32_t cluster_version)
    : is_cluster_old_(cluster_version != 0 && cluster_version < kOldestPeerVersion) {}

void PeerVersions::on_cluster_version(uint32_t cluster_version) {
  if (cluster_version < kOldestPeerVersion) return;
  const MutexLock lock(mutex_);
  if (std::exchange(is_cluster_old_, false)) too_old_.clear();
}

Status PeerVersions::admit(NodeId node, uint32_t announced) {
  const MutexLock lock(mutex_);
  if (announced >= kOldestPeerVersion + (is_cluster_old_ ? 1 : 0)) {
    too_old_.erase(node.value);
    return Status::ok();
  }
  too_old_.insert(node.value);
  const std::string why = announced == kOldestPeerVersion
                              ? " below cluster version " + std::to_string(kOldestPeerVersion)
                              : "";
  return {StatusCode::kUnsupported,
          "node " + to_string(node) + " is too old to take part" + why + ". " + upgrade_path()};
}

bool PeerVersions::is_too_old(NodeId node) const {
  const MutexLock lock(mutex_);
  return too_old_.contains(node.value);
}

void PeerVersions::forget(NodeId node) {
  const MutexLock lock(mutex_);
  too_old_.erase(node.value);
}

}  // namespace multiraft::nodes

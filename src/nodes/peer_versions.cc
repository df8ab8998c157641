#include "nodes/peer_versions.h"

#include <string>
#include <utility>

#include "base/cluster_version.h"
#include "base/version_range.h"

namespace multiraft::nodes {

PeerVersions::PeerVersions(uint32_t cluster_version)
    : needs_announcement_(cluster_version != 0 && cluster_version < kOldestPeerVersion) {}

void PeerVersions::on_cluster_version(uint32_t cluster_version) {
  if (cluster_version < kOldestPeerVersion) return;
  const MutexLock lock(mutex_);
  if (std::exchange(needs_announcement_, false)) too_old_.clear();
}

Status PeerVersions::admit(NodeId node, uint32_t announced) {
  const MutexLock lock(mutex_);
  announcing_.erase(node.value);
  if (announced >= kOldestPeerVersion) announcing_.insert(node.value);
  if (announced == 0 ? !needs_announcement_ : announced >= kOldestPeerVersion) {
    too_old_.erase(node.value);
    return Status::ok();
  }
  too_old_.insert(node.value);
  return {StatusCode::kUnsupported,
          "node " + to_string(node) + " is too old to take part. " + upgrade_path()};
}

bool PeerVersions::is_too_old(NodeId node) const {
  const MutexLock lock(mutex_);
  return too_old_.contains(node.value);
}

bool PeerVersions::has_announced(NodeId node) const {
  const MutexLock lock(mutex_);
  return announcing_.contains(node.value);
}

void PeerVersions::forget(NodeId node) {
  const MutexLock lock(mutex_);
  announcing_.erase(node.value);
  too_old_.erase(node.value);
}

}  // namespace multiraft::nodes

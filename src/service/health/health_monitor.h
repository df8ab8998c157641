#pragma once
// Computes the health of the cluster from what this node knows already. It sends no messages and
// touches no replica, so it wakes no group.

#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "base/mutex.h"
#include "cluster/lifecycle/serving_gate.h"
#include "cluster/replication/replication_view.h"
#include "env/clock.h"
#include "service/health/health.h"
#include "service/service.h"

namespace multiraft::service {

struct HealthFacts {
  NodeId self;
  env::MonotonicTime now;
  std::shared_ptr<const registry::RegistryView> view;
  const nodes::ReportTable& reports;
  std::vector<NodeInfo> known_nodes;  ///< Sorted by id.
  bool registry_has_leader = true;
  std::vector<std::string> placement_problems = {};  ///< Such as rules that cannot be met.
  std::vector<std::string> security_problems = {};   ///< Of this node.
  uint64_t unix_ms = 0;
  std::optional<cluster::VersionWait> version_wait = {};
  bool expects_backup = false;  ///< The node has run for so long that there should be one.

  /// The result refers to this object.
  cluster::ReplicationView replication() const;
};

/// One per node; any thread may call it. It visits the groups again only after the registry, a
/// report or a label has changed.
class HealthMonitor {
 public:
  /// Reports lag behind elections. A group is a problem once no leader has reported it for so long.
  static constexpr int64_t kUnreportedNs = 20 * env::kSecond;
  /// How long caught_up() waits for groups to find a leader. It must not wait forever, or one lost
  /// group would keep all of its nodes from serving the other groups.
  static constexpr int64_t kLeaderWaitNs = 15 * env::kSecond;

  Health assess(const HealthFacts& facts);
  /// Fails until the voters on this node have been current once, and never again afterwards.
  ReadinessCheck caught_up(const HealthFacts& facts);

 private:
  struct Snapshot;

  std::shared_ptr<const Snapshot> census(const HealthFacts& facts,
                                         cluster::ReplicationView& replication);

  Mutex mutex_;
  std::shared_ptr<const Snapshot> last_ MR_GUARDED_BY(mutex_);
  std::optional<env::MonotonicTime> first_probe_ MR_GUARDED_BY(mutex_);
  bool has_caught_up_ MR_GUARDED_BY(mutex_) = false;
};

}  // namespace multiraft::service

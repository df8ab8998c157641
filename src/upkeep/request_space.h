#pragma once
// Limits, for each node, the requests that its busy groups remember beyond their usual number
// (docs/adr/0049-idempotency-horizon.md). A node that is over its limit says so in its report. The
// commands of its groups then go without kv::Stamp::keeps_long, until it has space again.

#include <atomic>
#include <cstdint>
#include <set>

#include "base/mutex.h"
#include "kv/kv_engine.h"
#include "multiraft/types.h"
#include "nodes/report_table.h"
#include "registry/view.h"

namespace multiraft::upkeep {

/// One per node. Thread-safe.
class RequestSpace {
 public:
  /// To be called about every second.
  void update(NodeId self, const kv::IdempotencyMemory& own, uint64_t disk_bytes_max,
              const registry::RegistryView& view, const nodes::ReportTable& reports);
  void describe(nodes::SelfReport& report) const;

  /// Cheap enough for every write.
  bool is_any_node_short() const { return is_any_short_.load(std::memory_order_relaxed); }
  bool has_short_member(const registry::RegistryView& view, GroupId group) const;

 private:
  std::atomic<bool> is_any_short_{false};
  mutable Mutex mutex_;
  std::set<NodeId> short_nodes_ MR_GUARDED_BY(mutex_);
  bool is_self_short_ MR_GUARDED_BY(mutex_) = false;
};

}  // namespace multiraft::upkeep

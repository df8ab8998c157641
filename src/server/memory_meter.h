#pragma once
// Reads how much each budget of memory_plan.h holds, for the parent budget and for /metrics.

#include <atomic>
#include <string>

#include "node/kv_node.h"
#include "rest/rest_server.h"
#include "server/memory_plan.h"
#include "server/store_ports.h"

namespace multiraft::server {

/// Thread-safe. The parts that it reads must exist for as long as the node's workers run.
class MemoryMeter {
 public:
  MemoryMeter(const MemoryPlan& plan, node::KvNode& node, const StorePorts& ports)
      : plan_(plan), node_(node), ports_(ports) {}

  /// Puts the parent budget into force. Call it once, when all parts have started.
  void start(const rest::RestServer& rest, bool uses_tls);
  /// In Prometheus text format.
  std::string metrics(const host::HostStats& host) const;

 private:
  /// Leaves out the fixed budgets, which are too expensive to read for the parent.
  BudgetBytes read_work() const;

  const MemoryPlan& plan_;
  node::KvNode& node_;
  const StorePorts& ports_;
  bool uses_tls_ = false;  ///< Constant once `rest_` is set.
  std::atomic<const rest::RestServer*> rest_{nullptr};
};

}  // namespace multiraft::server

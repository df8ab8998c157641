#pragma once
// Asks the other nodes how they are and what their clocks say, and answers their questions.

#include <atomic>
#include <cstdint>
#include <functional>
#include <set>
#include <string>
#include <vector>

#include "base/mutex.h"
#include "host/node_host.h"
#include "nodes/cluster_clock.h"
#include "nodes/report_table.h"
#include "registry/machine.h"

namespace multiraft::node {

/// Works on the first worker of the host. Destroy the host before this object.
class ReportExchange {
 public:
  using Log = std::function<void(raft::LogLevel, const std::string&)>;
  using Describe = std::function<void(nodes::SelfReport&)>;

  /// All must outlive this object. It fills `clock` and `table`. `describe` may be empty.
  ReportExchange(NodeId self, const registry::RegistryEngine& registry, nodes::ClusterClock& clock,
                 nodes::ReportTable& table, Log log, Describe describe);

  // -- Any thread.
  void start(host::NodeHost& host);
  void stop() { stopped_.store(true); }
  /// `from` is 0 if the requesting node is unknown here.
  void on_request(NodeId from, Callback<void(StatusCode, SharedBytes)> respond) const;
  /// False for a moment after the start, while the clock has not been compared with others.
  bool knows_time() const { return clock_.is_settled() || waited_.load(); }

 private:
  void round();
  void follow(const registry::RegistryView& view);
  void ask_next(bool only_connected);
  void answered(NodeId node, env::MonotonicTime asked_at, const Result<SharedBytes>& answer);
  void publish(NodeId node, nodes::SelfReport report, int64_t clock_error_ns);
  void inspect_replicas();
  void inspected(uint64_t stopped, const std::vector<host::ReplicaStatus>& replicas);
  nodes::SelfReport own_report() const;

  const NodeId self_;
  const registry::RegistryEngine& registry_;
  nodes::ClusterClock& clock_;
  nodes::ReportTable& table_;
  const Log log_;
  const Describe describe_;
  std::atomic<host::NodeHost*> host_{nullptr};
  std::atomic<bool> stopped_{false};
  std::atomic<bool> waited_{false};  ///< It no longer waits for the clocks of a majority.

  mutable Mutex mutex_;
  nodes::SelfReport replicas_ MR_GUARDED_BY(mutex_);  ///< Only the fields about replicas.
  /// When the inspection that is under way began; the largest time: there is none.
  std::atomic<int64_t> inspecting_since_ns_{INT64_MAX};

  // -- On the worker.
  env::MonotonicTime started_;
  env::MonotonicTime next_full_round_;
  std::vector<NodeId> others_;  ///< Ascending.
  size_t next_ = 0;             ///< Index of the one to ask next.
  std::set<NodeId> asked_;      ///< They have not answered yet.
  std::set<NodeId> wrong_clocks_;
};

}  // namespace multiraft::node

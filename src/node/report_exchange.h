#pragma once
// Asks the other nodes how they are and what their clocks say, and answers their questions.

#include <atomic>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "base/call_payload.h"
#include "host/node_host.h"
#include "node/replica_inspector.h"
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
                 nodes::ReportTable& table, Log log, Describe describe,
                 ReplicaInspector::OnProgress on_progress);

  // -- Any thread.
  void start(host::NodeHost& host);
  void stop() { stopped_.store(true); }
  /// From now on the node reports that it is shutting down.
  void announce_stop() { stopping_.store(true); }
  /// See nodes::ReportCollector.
  void collect(Callback<void(nodes::FreshReports)> done);
  static bool is_query(std::string_view payload);
  /// `from` is 0 if the requesting node is unknown here.
  void on_request(NodeId from, std::string_view query,
                  Callback<void(StatusCode, CallPayload)> respond);
  /// False for a moment after the start, while the clock has not been compared with others.
  bool knows_time() const { return clock_.is_settled() || waited_.load(); }

 private:
  using Entry = nodes::ReportTable::Entry;
  using Fetched = Callback<void(std::optional<Entry>)>;
  struct Collection {
    std::shared_ptr<nodes::ReportTable> table = std::make_shared<nodes::ReportTable>();
    size_t missing = 0;
    std::vector<Callback<void(nodes::FreshReports)>> callers;
  };

  void round();
  void follow(const registry::RegistryView& view);
  void ask_next(bool only_connected);
  void fetch(NodeId node, bool fresh, Fetched done);
  void fetch_replication(NodeId node, bool fresh, Entry entry, Fetched done);
  void publish(NodeId node, Entry entry, int64_t clock_error_ns);
  void publish_own();
  void begin_collection();
  void end_collection();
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
  std::atomic<bool> stopping_{false};
  ReplicaInspector inspector_;

  // -- On the worker.
  env::MonotonicTime started_;
  env::MonotonicTime next_full_round_;
  std::vector<NodeId> others_;  ///< Ascending.
  size_t next_ = 0;             ///< Index of the one to ask next.
  std::set<NodeId> asked_;      ///< They have not answered yet.
  std::set<NodeId> wrong_clocks_;
  std::shared_ptr<Collection> collection_;  ///< The one that is under way, or null.
  std::vector<Callback<void(nodes::FreshReports)>> next_callers_;
};

}  // namespace multiraft::node

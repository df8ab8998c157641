#pragma once
// A whole key-value node without a protocol: a Node, its engine, the services that answer requests
// and the upkeep that runs unasked. The server, the simulator and the library all use this class.
//
//   node().open()   locks and reads the state directory
//   listeners()     are given to the engine, which the program makes
//   start()         takes the engine; starts the Node, the upkeep and the services
//   stop()          ends all work; afterwards the program destroys what uses the services
//   close()         flushes the engine and destroys the parts

#include <atomic>
#include <cstdint>
#include <functional>
#include <memory>
#include <set>
#include <string>
#include <vector>

#include "admission/controller.h"
#include "admission/pace_exchange.h"
#include "base/call_payload.h"
#include "env/event_history.h"
#include "etcd/store/stores.h"
#include "keyspace/host_peers.h"
#include "keyspace/router.h"
#include "keyspace/txn/transactions.h"
#include "kv/kv_engine.h"
#include "node/epoch_keeper.h"
#include "node/first_write.h"
#include "node/node.h"
#include "node/usage_probe.h"
#include "service/node_service.h"
#include "service/watch/watch_dispatcher.h"
#include "upkeep/change_tap.h"
#include "upkeep/pins/pin_keeper.h"
#include "upkeep/range_upkeep.h"
#include "upkeep/request_space.h"
#include "upkeep/state_comparer.h"

namespace multiraft::upkeep {
class ExpirySweeper;
class LeaderBalancer;
class RequestSweeper;
}  // namespace multiraft::upkeep

namespace multiraft::node {

/// What only the program around the node knows, for the requests of operators. The functions are
/// called on any worker.
struct ProcessFacts {
  std::string version;
  /// Must outlive the node. Null: no events are kept.
  const env::EventHistory* events = nullptr;
  std::function<service::LeaderGauge()> leaders = [] { return service::LeaderGauge(); };
  /// Problems with certificates and other security files, for health. May be empty.
  std::function<std::vector<std::string>()> security_problems = {};
  int64_t expect_backup_ns = 0;  ///< See service::NodeServiceContext.
  std::function<std::string(const host::HostStats&)> render_metrics = [](const host::HostStats&) {
    return std::string();
  };
};

struct KvNodeOptions {
  NodeId id;
  service::HistoryLimits watch_history;
  /// The limits, the intervals and `thread_busy_ns`; the node sets the rest.
  upkeep::RangeSizerOptions sizer;
  /// How often the leaders of explicit groups are balanced. 0: never.
  int64_t balance_interval_ns = 0;
  int64_t compare_interval_ns = upkeep::StateComparerOptions().interval_ns;
  /// Memory for large requests and answers: of each worker, and of all together.
  size_t held_bytes_per_worker_max = 256 * limits::kMiB;
  size_t held_bytes_max = SIZE_MAX;
  size_t lock_bytes_max = 64 * limits::kMiB;  ///< For the locks of transactions in all replicas.
  uint64_t history_bytes_max = 1'024 * limits::kMiB;  ///< For the saved rows of one range.
  size_t read_threads_max = 16;  ///< Reads of clients that may wait for the disk at a time.
  keyspace::RouterOptions router;
  etcd::StoresOptions stores;
  ProcessFacts process;
  /// Called once, on a worker, when is_open() becomes true. May be empty.
  std::function<void()> on_open;
};

/// Counters for metrics.
struct KvNodeStats {
  kv::KvEngineStats engine;
  uint64_t cold_reads = 0;
  std::vector<admission::TenantStats> tenants;
  uint64_t write_limit = 0;  ///< See admission::PaceExchange::limit().
  uint64_t slow_nodes = 0;   ///< The nodes for which this one paces writes.
  uint64_t lock_bytes = 0;
  uint64_t watch_history_bytes = 0;
  upkeep::RangeMetrics led_ranges;
  uint64_t states_equal = 0;
  uint64_t states_different = 0;
  uint64_t groups_differing = 0;  ///< In the whole cluster.
  keyspace::TransactionStats transactions;
  upkeep::PinMetrics pins;
  uint64_t cuts = 0;
  uint64_t failed_cuts = 0;
};

/// What the work in progress holds at present, on all workers.
struct WorkMemory {
  uint64_t request_bytes = 0;  ///< Of KvNodeOptions::held_bytes_max.
  uint64_t background_bytes = 0;
  uint64_t waiting_write_bytes = 0;  ///< Writes that wait for their windows.
  uint64_t write_bytes = 0;          ///< Writes that the host has accepted.
  uint64_t send_queue_bytes = 0;
  uint64_t peer_response_bytes = 0;  ///< A part of `send_queue_bytes`.
  uint64_t lock_bytes = 0;
  uint64_t slow_reads = 0;
};

/// Not thread-safe unless a method says so.
class KvNode {
 public:
  /// Both must outlive the node.
  KvNode(env::Environment& env, NodeListener& listener, KvNodeOptions options);
  /// Without a close() before, this is like a sudden end of the process: nothing is flushed.
  ~KvNode();

  Node& node() { return node_; }
  etcd::Stores& stores() const { return *stores_; }
  kv::KvListeners listeners() {
    return {&feed_tap_, &comparer_, &transactions_.tables(), &stores_->machine(), &pin_keeper_};
  }
  /// Call it after node().open(). `engine` must report to listeners(). Everything in `options` that
  /// concerns the engine is filled in here.
  /// `restored_at_s` is the value of -restored_at until `on_open` has been called for it.
  Status start(NodeOptions options, std::unique_ptr<kv::KvEngine> engine,
               uint64_t restored_at_s = 0);
  /// The program considers the node ready for clients, forever. Any thread.
  void set_ready() { context_.ready = true; }
  /// While this is set, the node serves no keys. Any thread.
  void set_expects_restore(bool expects) { set_closed(awaits_backup_, expects); }
  /// True once the node has its replicas and, if it has started from a copy, an epoch in which it
  /// may serve their keys. Any thread.
  bool is_open() const { return is_open_; }
  /// Announces that the node stops, and waits until others have taken its leaderships, at most for
  /// Node::kDrainNs. The services still answer. Not on a worker.
  void drain();
  /// The same without the wait, which a simulation cannot do. Only after start().
  void begin_drain();
  /// Ends all work and all threads. Not on a worker. Idempotent.
  void stop();
  /// stop(), then destroys everything but the lock of the state directory. Idempotent.
  void close();

  // -- From a successful start() until close().
  bool started() const { return !services_.empty(); }
  /// Use these two only on node().host().executor(worker).
  service::Service& service(uint32_t worker) { return *services_[worker]; }
  keyspace::Router& router(uint32_t worker) { return *routers_[worker]; }
  admission::Controller& admission() { return *admission_; }
  const kv::KvEngine& engine() const { return *engine_; }
  service::WatchDispatcher& watch_feed() { return watch_feed_; }
  /// Any thread.
  KvNodeStats stats() const;
  /// Any thread. It only reads a few counters of each worker.
  WorkMemory work_memory();
  /// Any thread.
  service::Health health() const { return context_.health.assess(context_.health_facts()); }

 private:
  upkeep::StateComparerOptions comparer_options();
  void connect_engine(NodeOptions& options);
  Status connect_epochs(NodeOptions& options, uint64_t restored_at_s);
  void set_closed(std::atomic<bool>& cause, bool is_closed);
  void flush_in_background(Task done);
  void start_upkeep();
  void stop_upkeep();
  void start_services(uint64_t buffer_bytes);
  void start_pacing();
  void start_expiry();
  /// Returns true if a node is short of space for remembered requests.
  bool measure_request_space();
  void serve_keys(NodeId from, const CallPayload& request, host::PeerPatience patience,
                  Callback<void(Result<CallPayload>)> done);
  void destroy_host();

  env::Environment& env_;
  const KvNodeOptions options_;
  const env::EventHistory no_events_;
  upkeep::StateComparer comparer_;
  service::WatchDispatcher watch_feed_;
  UsageProbe usage_probe_;
  upkeep::RangeUpkeep ranges_;
  upkeep::ChangeTap feed_tap_{ranges_.meter(), comparer_, watch_feed_};
  upkeep::PinKeeper pin_keeper_;
  upkeep::RequestSpace request_space_;
  mutable keyspace::Transactions transactions_;
  const std::unique_ptr<etcd::Stores> stores_;
  std::unique_ptr<kv::KvEngine> engine_;  ///< After the objects it reports to.
  service::NodeServiceContext context_;
  Node node_;  ///< After the engine, which it uses.
  EpochKeeper epochs_{env_, node_};
  FirstWriteNotice first_write_{env_.clock(), node_};
  Mutex closing_mutex_;  ///< Orders the changes of the next two, which both close the keys.
  std::atomic<bool> awaits_backup_{false};
  std::atomic<bool> awaits_epoch_{false};
  std::atomic<bool> is_open_{false};
  std::unique_ptr<upkeep::ExpirySweeper> sweeper_;
  std::unique_ptr<upkeep::RequestSweeper> request_sweeper_;
  std::unique_ptr<upkeep::LeaderBalancer> balancer_;
  std::unique_ptr<admission::Controller> admission_;
  std::unique_ptr<admission::PaceExchange> pace_exchange_;
  std::set<std::shared_ptr<MemoryBudget>> request_budgets_;  ///< Workers may share one.
  std::vector<std::unique_ptr<service::NodeService>> services_;
  std::vector<std::unique_ptr<keyspace::HostPeers>> peers_;
  std::vector<std::unique_ptr<keyspace::Router>> routers_;
  std::atomic<bool> serves_keys_{false};  ///< The workers may use the routers and the exchange.
};

}  // namespace multiraft::node

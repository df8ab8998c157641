#pragma once
// A whole node on a simulated machine: the same node::KvNode as in the server, with a key-value
// machine on a simulated disk instead of RocksDB.

#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "env/sim/sim_network.h"
#include "front_door.h"
#include "node/kv_node.h"
#include "sim_machine.h"

namespace multiraft::sim {

inline constexpr uint16_t kRaftPort = 9000;

/// The command line of a node. Except for `workers`, it is the same at every start.
struct NodeSettings {
  NodeId id;
  std::vector<NodeId> join;  ///< Empty: the node founds the cluster.
  SimEngineOptions engine;
  host::LogCutLimits compaction;
  uint16_t port = kRaftPort;
  uint32_t first_version_max = 0;  ///< Unless it is 0, the first process is an older binary.
  uint32_t workers = 1;
  uint32_t workers_max = 0;         ///< Unless it is 0, each restart chooses `workers` again.
  bool has_log_per_worker = false;  ///< A new directory is created like one of release 0.5.0.
  bool varies_thread_load = false;  ///< So that the workers keep changing their threads.
  uint64_t worker_buffer_bytes = host::kWorkerBufferBytesMin;
  uint64_t range_bytes_max = 0;    ///< Larger ranges are divided; 0: none is.
  uint64_t history_bytes_max = 0;  ///< For the saved rows of a range; 0: the default.
  bool merges = false;             ///< Placement merges small ranges.
  bool merges_all = false;         ///< For it all ranges are small.
  /// Otherwise ranges are measured, balanced and repaired much sooner than in the server.
  bool has_usual_upkeep = false;
  int64_t compare_interval_ns = 0;  ///< Between comparisons of replicas; 0: the default.
  std::string labels;
  bool repairs_groups = false;
  bool serves_stores = false;  ///< The node announces a host for stores, although it has no ports.
  std::optional<FrontDoorSettings> front_door;  ///< nullopt: the node has no HTTP server.
  bool leases = false;
  int64_t heartbeat_ns = 20 * env::kMillisecond;
  int64_t election_ns = 200 * env::kMillisecond;
  int64_t request_timeout_ns = 2 * env::kSecond;
  log::WriterKind log_writer = log::WriterKind::kPwrite;
  uint64_t log_segment_bytes = 256 * limits::kKiB;  ///< Small, so that logs use several segments.
  int64_t operation_timeout_ns = cluster::ControllerOptions().operation_timeout_ns;
  int64_t registry_voter_patience_ns = cluster::ControllerOptions().registry_voter_patience_ns;
};

/// Observes the nodes of a simulation. Called from within their tasks.
struct NodeWatch {
  std::function<void(NodeId, GroupId, const Command&)> applied;
  std::function<void(NodeId, GroupId, Term)> leads;
  /// Receives a line of text for the trace of a failure.
  std::function<void(NodeId, std::string_view)> say;
  /// Called during a flush that makes replicas durable which splits have created. Their logs do not
  /// exist yet. May be null.
  std::function<void(NodeId)> born;
  /// Called when the process must end; SimNode knows the reason. May be null.
  std::function<void()> ends;
  /// Called before a store goes, as its port would be. May be null.
  std::function<void(NodeId)> store_ends;
};

/// A machine that outlives the processes on it. Call it only from outside of the scheduler's tasks.
class SimNode final : public node::NodeListener {
 public:
  /// `network` and `watch` must outlive the node.
  SimNode(env::SimScheduler& scheduler, env::SimNetwork& network, NodeSettings settings,
          uint64_t seed, const NodeWatch& watch);
  ~SimNode() override;

  /// Sets the `-join` flag for later starts.
  void set_join(std::vector<NodeId> join) { settings_.join = std::move(join); }
  /// The node listens on this port from its next start on.
  void set_port(uint16_t port) { settings_.port = port; }
  /// Starts the process. Returns the error with which the program would end, or ok if the disk
  /// reached its crash point during the start: see must_end().
  Status start(bool forces_new_cluster = false);
  /// What SIGTERM does first: the node announces that it stops, and transfers its leaderships.
  /// Only if serves().
  void begin_drain() { node_->begin_drain(); }
  /// Stops the process as SIGTERM does, but without transferring leaderships.
  void stop();
  /// Cuts the power, whether the process runs or not. `mode` says which data the disk keeps.
  void crash(env::CrashMode mode, uint64_t seed);
  /// Replaces the disk by an empty one. The process must be down.
  void wipe();
  /// Copies the disk with all its data, synced or not. The process must be down.
  std::unique_ptr<env::SimFileSystem> copy_disk();
  void replace_disk(std::unique_ptr<env::SimFileSystem> disk);
  /// Does what the server does before it joins again, or an operator after damage: gives up all
  /// replicas so that new ones take their place. The process must be down.
  Status give_up_replicas();

  bool running() const { return running_; }
  /// True if the node accepts requests.
  bool serves() { return running_ && node_ && node_->started() && !env_.disk().crashed(); }
  /// True if the running process has reported that it is ready.
  bool ready() const { return running_ && ready_; }
  /// True if the node left its cluster. The process then ends by itself.
  bool removed() const { return removed_; }
  /// True if the state directory says that the node left its cluster. It cannot start any more.
  bool left() const { return left_; }
  /// True if the disk reached its crash point. The process must end now.
  bool must_end() { return running_ && env_.disk().crashed(); }
  /// True if the others know newer state of this node than its disk. It must give up its replicas.
  bool rejoins() const { return rejoins_; }
  /// The reason that other nodes gave for this. Empty if they did not complain.
  const std::string& rollback_claimed() const { return rollback_claimed_; }
  /// Why the process ends by itself although its disk did not reach its crash point. Ok if it does
  /// not end.
  const Status& failure() const { return failure_; }
  const NodeSettings& settings() const { return settings_; }
  host::NodeHost& host() { return node_->node().host(); }
  cluster::Controller& controller() { return node_->node().controller(); }
  env::SimEnvironment& environment() { return env_; }
  env::SimFileSystem& disk() { return env_.disk(); }
  node::KvNodeStats stats() const { return node_->stats(); }
  node::WorkMemory work_memory() { return node_->work_memory(); }
  const FrontDoor& front_door() const { return *front_door_; }
  SimEngine& engine() { return *engine_; }
  /// Runs the task on the first worker, with its service; never if the process ends first. Only if
  /// serves().
  void post(Callback<void(service::Service&)> task);
  /// Use it only on the executor of that worker.
  keyspace::Router& router(uint32_t worker) { return node_->router(worker); }
  etcd::Stores& stores() { return node_->stores(); }
  /// False if a port would relay new connections of the store to another member.
  bool takes_store_calls() const { return takes_store_calls_; }
  /// Delivers changes to clients that watch keys.
  service::WatchDispatcher& feed() { return node_->watch_feed(); }

  static std::string host_name(NodeId id) { return "n" + to_string(id); }

 private:
  Status choose_workers();
  Status compose(bool forces_new_cluster);
  void destroy();
  node::KvNodeOptions kv_node_options();
  cluster::ControllerOptions controller_options() const;
  host::HostOptions host_options();
  void fail(Status status);

  // -- node::NodeListener
  void on_ready() override;
  void on_removed() override;
  void on_replaced(const Status& status) override { fail(status); }
  void on_other_cluster(const Status& status) override { fail(status); }
  void on_unsupported(const Status& status) override { fail(status); }
  void on_refused(const Status& status) override { fail(status); }
  void on_rollback_claimed(const transport::StateRollback& rollback) override {
    rollback_claimed_ = rollback.text;
  }
  void on_state_rollback(const Status& status) override;
  void on_fatal(const Status& status) override;
  void on_leadership(GroupId group, const raft::SoftState& state, Term term) override;
  void log(raft::LogLevel, std::string_view text) override { say(text); }
  void say(std::string_view text) const { watch_.say(settings_.id, text); }
  void ends() const {
    if (watch_.ends) watch_.ends();
  }

  NodeSettings settings_;
  const NodeWatch& watch_;
  env::SimEnvironment env_;
  std::optional<FrontDoor> front_door_;
  std::unique_ptr<node::KvNode> node_;
  SimEngine* engine_ = nullptr;  ///< Belongs to the node.
  bool running_ = false;
  bool ready_ = false;
  bool removed_ = false;
  bool left_ = false;
  bool rejoins_ = false;
  bool takes_store_calls_ = false;
  std::string rollback_claimed_;
  Status failure_;
};

}  // namespace multiraft::sim

#pragma once
// Three node hosts on simulated machines, disks and a network, in one thread and with one clock. A
// process can end at any moment and restart within milliseconds of simulated time. A machine can
// lose its power, and a process can be paused.

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "env/sim/sim_environment.h"
#include "env/sim/sim_network.h"
#include "host/node_host.h"
#include "host/testing/failing_listener.h"
#include "kv/command.h"
#include "kv/kv_engine.h"

namespace multiraft::host::testing {

class SimHosts {
 public:
  static constexpr size_t kNodes = 3;
  static constexpr GroupId kGroup{7};
  static constexpr int64_t kHeartbeatNs = 100 * env::kMillisecond;
  static constexpr int64_t kElectionNs = env::kSecond;

  /// Starts all three. All are members of `group`, and node 0 leads it.
  explicit SimHosts(uint64_t seed, const HostOptions& base = {}, GroupId group = kGroup,
                    std::function<kv::KvListeners(size_t)> listeners = nullptr,
                    std::function<HostListener&(size_t)> host_listeners = nullptr);
  ~SimHosts();

  NodeHost& host(size_t i) { return *nodes_[i].host; }
  kv::KvEngine& engine(size_t i) { return *nodes_[i].engine; }
  env::SimEnvironment& machine(size_t i) { return *nodes_[i].env; }
  env::SimNetwork& network() { return network_; }
  env::MonotonicTime now() { return scheduler_.clock().now(); }
  static std::string name(size_t i) { return "node" + std::to_string(i + 1); }

  void start(size_t i);
  /// For the processes that start from now on.
  void set_workers(uint32_t workers) { base_.workers = workers; }
  /// Ends the process without a shutdown. If `power` is set, the machine also loses unsynced data.
  void crash(size_t i, std::optional<env::CrashMode> power = std::nullopt);
  /// Stops or resumes the worker's thread, while time goes on.
  void set_paused(size_t i, bool paused);
  /// Cuts or restores the connection in both directions.
  void cut(size_t a, size_t b, bool cut);

  bool until(const std::function<bool()>& done, int64_t limit_ns = 20 * env::kSecond) {
    return scheduler_.run_until(done, limit_ns);
  }
  void pass(int64_t ns) { scheduler_.advance(ns); }

  /// These functions use the group that all nodes share, unless another one is given.
  using Write = std::shared_ptr<std::optional<WriteResult>>;
  Write start_write(size_t i, SharedBytes command, GroupId group = {});
  Status put(size_t i, const std::string& key, const std::string& value, GroupId group = {});
  using Read = std::shared_ptr<std::optional<std::string>>;
  Read start_read(size_t i, const std::string& key, ReadMode mode = ReadMode::kLinearizable,
                  GroupId group = {});
  /// The value, "(none)", or the error in brackets.
  std::string get(size_t i, const std::string& key, ReadMode mode = ReadMode::kLinearizable,
                  GroupId group = {});

  /// A status with group 0 if the node has no replica.
  ReplicaStatus status(size_t i, GroupId group = {});
  HostStats stats(size_t i);
  bool leads(size_t i, GroupId group = {}) {
    return status(i, group).raft.soft_state.role == raft::Role::kLeader;
  }

 private:
  struct Node {
    std::unique_ptr<env::SimFileSystem> disk;  ///< Disk of a machine whose process is down.
    std::unique_ptr<env::SimEnvironment> env;
    std::unique_ptr<kv::KvEngine> engine;
    std::unique_ptr<NodeHost> host;
    uint64_t starts = 0;
  };

  void end_process(Node& node);
  GroupId or_all(GroupId group) const { return group ? group : group_; }

  const uint64_t seed_;
  HostOptions base_;
  const GroupId group_;
  const std::function<kv::KvListeners(size_t)> listeners_;
  const std::function<HostListener&(size_t)> host_listeners_;
  std::unique_ptr<HostListener> listener_;
  env::SimScheduler scheduler_;
  env::SimNetwork network_;
  std::vector<Node> nodes_{kNodes};
};

}  // namespace multiraft::host::testing

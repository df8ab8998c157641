#pragma once
// Several simulated nodes in one thread, with clients that write to them. A node that reaches its
// planned crash point loses power and starts again by itself. violations() lists everything that
// must never happen in a cluster.

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "base/prng.h"
#include "ledger.h"
#include "sim_node.h"

namespace multiraft::sim {

/// The power fails just before disk operation number `at` + 1 of this node, counted from arm().
struct CrashPlan {
  uint64_t node = 0;
  uint64_t at = 0;
  env::CrashMode mode = env::CrashMode::kKeepNone;
  bool everyone = false;          ///< All machines lose power at that moment.
  std::optional<uint64_t> again;  ///< Crash again after this many operations of the restart.
};

class SimCluster {
 public:
  SimCluster(uint64_t seed, bool verbose);
  ~SimCluster();

  SimNode& add(const NodeSettings& settings);
  SimNode& node(uint64_t id) { return *nodes_.at(id); }
  env::SimNetwork& network() { return network_; }
  /// Sets the size of the values that later puts write.
  void set_value_bytes(size_t bytes) { value_bytes_ = bytes; }

  /// Starts the node. If it crashes meanwhile, it is started again.
  void start(uint64_t id);
  void stop(uint64_t id);
  /// Gives the node an empty disk. The process must be down.
  void wipe(uint64_t id) { node(id).wipe(); }
  void arm(const CrashPlan& plan);
  void disarm();
  uint64_t crashes() const { return crashes_; }
  /// Number of operations on the node's disk since arm().
  uint64_t operations(uint64_t id) { return node(id).disk().operation_count() - armed_at_; }
  /// Number of snapshots that the running processes have installed.
  uint64_t snapshots_installed();

  // -- These functions let time pass and return false on a timeout or a violation.
  bool wait(const std::function<bool()>& done, int64_t limit_ns = 60 * env::kSecond);
  /// Until these nodes are ready, are the only voters of the group, and the group has a leader.
  bool wait_members(GroupId group, const std::vector<uint64_t>& ids,
                    const std::vector<uint64_t>& learners = {});
  /// Until the group's log begins after `index` on these nodes.
  bool wait_compacted(GroupId group, const std::vector<uint64_t>& ids, LogIndex index);
  /// Until the node has left its cluster and its process has ended.
  bool wait_removed(uint64_t id);
  /// Until `count` puts are acknowledged. Several clients send them through these nodes at once,
  /// while another client keeps reading the whole group.
  bool load(GroupId group, size_t count, const std::vector<uint64_t>& through);
  /// Repeats the request until the group is created.
  bool create_group(uint64_t through, GroupId group, const std::vector<uint64_t>& ids);
  bool remove_member(uint64_t through, GroupId group, uint64_t id);

  /// Call this when no request is open. Every member must serve exactly the acknowledged writes,
  /// all members must have equal hashes at equal indexes, and no leftovers may be on their disks.
  std::string check(GroupId group, const std::vector<uint64_t>& ids);
  const std::string& violation() const { return violation_; }
  /// Equal runs give equal values.
  uint64_t digest() const { return ledger_.agreement().digest() ^ static_cast<uint64_t>(now().ns); }

 private:
  struct Answer {
    bool given = false;
    LogIndex index;
    uint64_t hash = 0;
  };

  env::MonotonicTime now() const { return scheduler_.clock().now(); }
  void say(NodeId node, std::string_view text) const;
  void violate(const std::string& what);
  /// Ends processes that crashed, failed or left, and starts those that are due.
  void tend();
  void tend(uint64_t id, SimNode& node);
  void end_process(uint64_t id, SimNode& node);
  void power_lost(uint64_t id, SimNode& node);
  void start_process(uint64_t id, SimNode& node);
  void observe();
  const host::ReplicaStatus* status(uint64_t id, GroupId group);

  size_t put(uint64_t through, GroupId group);
  bool serves(uint64_t id) { return node(id).serves(); }
  /// Reads the whole group linearizably and checks the content.
  std::shared_ptr<Answer> read(uint64_t through, GroupId group);
  bool same_everywhere(GroupId group, const std::vector<uint64_t>& ids);
  std::string leftovers(uint64_t id);
  bool ask(uint64_t through, const std::function<void(SimNode&, Callback<void(Status)>)>& question);

  const uint64_t seed_;
  const bool verbose_;
  mutable env::SimScheduler scheduler_;
  env::SimNetwork network_;
  NodeWatch watch_;
  Prng random_;
  Ledger ledger_;
  std::map<uint64_t, std::unique_ptr<SimNode>> nodes_;
  std::map<uint64_t, env::MonotonicTime> start_at_;
  std::set<uint64_t> left_;
  std::optional<CrashPlan> plan_;
  uint64_t armed_at_ = 0;
  uint64_t crashes_ = 0;
  size_t value_bytes_ = 1;
  std::map<uint64_t, std::vector<host::ReplicaStatus>> seen_;
  std::string violation_;
};

}  // namespace multiraft::sim

#pragma once
// The machines of a simulated cluster and the processes on them. Processes end (after a crash, a
// disk error, or when the node leaves the cluster) and start again. This class does what an
// operator or a service manager would do.
//
// Call everything from outside of the scheduler's tasks, except later(), violate() and say().

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "agreement.h"
#include "base/prng.h"
#include "settings.h"
#include "sim_node.h"

namespace multiraft::sim {

/// Receives a line of text about each event.
using Trace = std::function<void(const std::string&)>;

class Machines {
 public:
  /// `trace` may be null.
  Machines(const Settings& settings, Trace trace);
  ~Machines();

  const Settings& settings() const { return settings_; }
  env::SimScheduler& scheduler() { return scheduler_; }
  env::SimNetwork& network() { return network_; }
  /// Connects the HTTP servers with their clients and with each other.
  env::SimNetwork& api_network() { return api_network_; }
  env::MonotonicTime now() const { return scheduler_.clock().now(); }
  Agreement& agreement() { return agreement_; }

  // -- Time.
  /// Lets simulated time pass and runs what is due. Returns false after a violation.
  bool pass(int64_t ns);
  /// Lets time pass until `done` returns true. Returns false after the time limit or a
  /// violation.
  bool wait(const std::function<bool()>& done, int64_t limit_ns);
  void later(int64_t ns, std::function<void()> what);

  // -- Machines.
  const std::vector<uint64_t>& ids() const { return ids_; }
  SimNode& node(uint64_t id) { return *machines_.at(id).node; }
  /// Nodes that accept requests. A frozen node counts too: it answers later.
  std::vector<uint64_t> serving();
  bool frozen(uint64_t id) const { return machines_.at(id).frozen; }
  /// The last time at which something may have delayed the process.
  env::MonotonicTime disturbed_at(uint64_t id) const { return machines_.at(id).disturbed_at; }
  /// The last known leader of the group, or 0 if none is known yet.
  uint64_t leader(GroupId group) const;
  /// Clients send half of their requests to this node. 0: to none in particular.
  uint64_t favourite() const { return favourite_; }
  void set_favourite(uint64_t id) { favourite_ = id; }

  void start(uint64_t id);
  /// Cuts the power. The process starts again after `down_ns`, or never if that is negative.
  void crash(uint64_t id, env::CrashMode mode, int64_t down_ns);
  /// Stops the process as SIGTERM does, and starts it again after `down_ns`.
  void restart(uint64_t id, int64_t down_ns);
  /// The same, after the node has drained for `drain_ns`.
  void drain_and_restart(uint64_t id, int64_t drain_ns, int64_t down_ns);
  void freeze(uint64_t id, int64_t ns);
  /// One worker stands still, while the other threads run. The node counts as frozen().
  void stall_worker(uint64_t id, uint32_t worker, int64_t ns);
  /// No Raft snapshot reaches or leaves the node, as if each of them were very large.
  void hold_snapshots(uint64_t id, int64_t ns);
  void hang_disk(uint64_t id, int64_t ns);
  /// Leaves only `free_bytes` of the disk for a while.
  void fill_disk(uint64_t id, uint64_t free_bytes, int64_t ns);
  /// The least size that fill_disk() has left the disk with since that time; nullopt if it has not
  /// been filled.
  std::optional<uint64_t> size_of_full_disk(uint64_t id, env::MonotonicTime since) const;
  /// Its engine takes no batch.
  void stall_engine(uint64_t id, int64_t ns);
  /// Its engine needs `command_ns` for each command, so that its replicas fall behind.
  void slow_engine(uint64_t id, int64_t command_ns, int64_t ns);
  void set_clock_rate(uint64_t id, int64_t permille);
  /// The highest rate that any clock has had, in thousandths.
  int64_t fastest_clock() const { return fastest_clock_; }
  int64_t slowest_clock() const { return slowest_clock_; }
  /// Cuts one direction of a connection for a while.
  void cut(uint64_t from, uint64_t to, int64_t ns);
  /// Cuts the node off from all others.
  void cut_off(uint64_t id, int64_t ns);
  /// The node listens on another port from its next start on. Only one machine may move, so that
  /// the others can always find it through each other. Returns false if another one has moved.
  bool move(uint64_t id);
  /// The machine loses its power `operations` disk operations after its next durable split.
  void crash_at_birth(uint64_t id, uint64_t operations) {
    machines_.at(id).operations_after_birth = operations;
  }
  /// From now on, errors of this node's disk are not a violation.
  void expect_disk_errors(uint64_t id) { machines_.at(id).disk_errors = true; }
  /// Call this when the machine's disk has lost or changed durable data. Only one machine at a time
  /// may have such a disk, because a majority must remember. False if another one has.
  bool damage(uint64_t id);
  /// Call this when all replicas of the damaged machine have been replaced and have caught up.
  void forget_damage() { damaged_ = 0; }
  /// Switches the machine off for good. The cluster must go on without it.
  void scrap(uint64_t id);
  /// True if some disk is damaged.
  bool damaged() const { return damaged_ != 0; }
  bool damaged(uint64_t id) const { return damaged_ == id; }
  /// Gives the machine a new disk, or an older copy of its disk. The process must be down.
  void wipe(uint64_t id);
  void replace_disk(uint64_t id, std::unique_ptr<env::SimFileSystem> copy);
  /// True if the node has an older disk and still keeps its replicas. If its process ended now,
  /// nobody might notice (docs/adr/0010-state-rollback.md, "What remains undetected").
  bool has_old_disk(uint64_t id) const { return machines_.at(id).old_disk; }
  /// Starts all processes and removes all disturbances.
  void heal();
  /// True if the node has left its cluster.
  bool left(uint64_t id) const { return machines_.at(id).left; }

  // -- What happens.
  void on_process_start(std::function<void(uint64_t id)> notice) { started_ = std::move(notice); }
  void on_process_end(std::function<void(uint64_t id)> notice) { ended_ = std::move(notice); }
  /// The node is about to lose its replica of the store, or to end.
  void on_store_end(std::function<void(uint64_t id)> notice) { store_ends_ = std::move(notice); }
  void say(uint64_t node, std::string_view text) const;
  bool traces() const { return trace_ != nullptr; }
  void violate(const std::string& what);
  const std::string& violation() const { return violation_; }
  /// The step of the scheduler at which the violation was found.
  uint64_t violation_step() const { return violation_step_; }
  /// A hash over every step of the scheduler and everything that was applied.
  uint64_t trace_hash() const { return agreement_.digest() ^ scheduler_.trace_hash(); }

 private:
  struct FullDisk {
    uint64_t size_bytes = 0;
    env::MonotonicTime until;
  };
  struct Machine {
    std::unique_ptr<SimNode> node;
    env::MonotonicTime disturbed_at;
    uint64_t starts = 0;
    bool frozen = false;
    bool disk_errors = false;
    std::vector<FullDisk> full_disks;
    std::optional<uint64_t> operations_after_birth;
    bool old_disk = false;
    bool left = false;
  };

  NodeSettings node_settings(uint64_t id);
  FrontDoorSettings front_door_settings();
  /// Ends processes that must end, and starts those that are due.
  void tend();
  void tend(uint64_t id, Machine& machine);
  void end(uint64_t id, Machine& machine, const std::function<void(SimNode&)>& how);
  void start_later(uint64_t id, int64_t ns);
  void give_up_replicas(uint64_t id, Machine& machine);
  /// Like later(), but not if the node's process has ended by then.
  void later_in_process(uint64_t id, int64_t ns, std::function<void()> what);
  void resume(uint64_t id, uint64_t start);
  void pace_engine(uint64_t id, int64_t command_ns, env::MonotonicTime end);
  bool run_due();

  const Settings& settings_;
  const Trace trace_;
  std::function<void(uint64_t)> store_ends_;  ///< Outlives the nodes, which call it.
  mutable env::SimScheduler scheduler_;
  env::SimNetwork network_;
  env::SimNetwork api_network_;
  NodeWatch watch_;
  Prng random_;
  Agreement agreement_;
  std::map<uint64_t, Machine> machines_;
  std::vector<uint64_t> ids_;
  std::map<GroupId, uint64_t> leaders_;
  std::multimap<env::MonotonicTime, std::function<void()>> due_;
  std::function<void(uint64_t)> started_;
  std::function<void(uint64_t)> ended_;
  int64_t fastest_clock_ = 1000;
  int64_t slowest_clock_ = 1000;
  uint64_t favourite_ = 0;
  uint64_t damaged_ = 0;
  uint64_t moved_ = 0;
  bool attention_ = false;  ///< Some process may have to end.
  std::string violation_;
  uint64_t violation_step_ = 0;
};

}  // namespace multiraft::sim

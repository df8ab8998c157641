#pragma once
// A cluster for tests of this module, in one thread: real controllers, identities and registries on
// a host that only pretends to run Raft. Elections, replication and snapshots happen at once, or
// when the test allows them. Raft's guarantees are checked (violations()).

#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "cluster/controller.h"
#include "cluster/testing/fake_ranges.h"
#include "env/sim/sim_environment.h"

namespace multiraft::cluster::testing {

class FakeCluster;
class FakeHost;

/// What a node's log has of one replica. Survives a crash.
struct StoredReplica {
  ReplicaId replica;
  raft::Snapshot log_start;
  LogIndex applied;  ///< 0: waits for a snapshot.
};

struct FakeNode {
  NodeId id;
  std::unique_ptr<env::SimEnvironment> env;
  std::map<GroupId, StoredReplica> log;
  std::unique_ptr<state_dir::NodeIdentity> identity;
  std::unique_ptr<registry::RegistryEngine> registry;
  std::unique_ptr<ControllerListener> listener;
  std::unique_ptr<Controller> controller;  ///< Declared before the host, whose listener it is.
  std::unique_ptr<FakeHost> host;
  std::string raft_address;
  std::string api_address;
  std::string zone;         ///< For the next start. Empty: the node has none.
  uint64_t boot_count = 0;  ///< Number of starts.
  bool up = false;
  bool replaces_lost_disk = false;  ///< See ControllerOptions; wipe() sets it.
  bool forces_registry = false;     ///< See ControllerOptions; for the next start only.
  bool is_installing = false;       ///< Its replicas say that they are installing snapshots.
  /// Versions of the program that starts next. By default the first version, without ranges,
  /// because their groups would disturb tests that count groups.
  VersionRange versions{1, 1};
  bool connected = true;                   ///< To all other nodes.
  bool receives = true;                    ///< False: gets no messages of leaders.
  std::optional<SecurityHooks> security;   ///< See ControllerOptions.
  std::function<void(Task)> flush_engine;  ///< See ControllerOptions; may be set at any time.
  env::MonotonicTime seen_last;            ///< When it was last up and connected.

  // -- Reports of its controller.
  int ready = 0;
  int removed = 0;
  std::optional<Status> replaced;
  std::optional<Status> other_cluster;
  std::optional<Status> unsupported;
  std::optional<Status> refused;
  std::optional<Status> force_refused;
  std::optional<Status> older;
  std::optional<Status> fatal;
  std::vector<std::string> lines;
};

/// One group, as a perfect Raft would run it. A joint configuration ends at the next beat at which
/// both halves have a quorum.
struct FakeGroup {
  struct Entry {
    SharedBytes command;                  ///< Either this, or ...
    std::optional<raft::ConfState> conf;  ///< ... the configuration from here on.
  };
  raft::ConfState conf;
  Term term{1};
  ReplicaId leader;
  bool elects = true;          ///< False: does not replace a lost leader.
  std::vector<Entry> entries;  ///< Starting at index 2.
  SharedBytes split;           ///< In the leader's log and not committed.
  env::MonotonicTime lost_leader;
  std::set<ReplicaId> left;  ///< Replicas that have left the configuration.

  LogIndex last() const { return LogIndex(1 + entries.size()); }
};

struct StartOptions {
  uint64_t join = 0;  ///< Join by the address of this node; 0: do not join.
  uint64_t group = 1;
  bool must_start = true;
  bool has_keyspace = true;
};

class FakeCluster {
 public:
  explicit FakeCluster(uint64_t seed = 1);
  ~FakeCluster();

  // -- Actions of a test.
  FakeNode& node(uint64_t id);
  /// Starts the process. The options are used for later starts, too.
  Status start(uint64_t id, std::optional<StartOptions> options = {});
  void kill(uint64_t id);
  /// Ends the process as SIGTERM does: its threads finish what they have begun.
  void stop(uint64_t id);
  /// Ends the process and empties its disk.
  void wipe(uint64_t id);
  void run_for(int64_t ns) { scheduler_.advance(ns); }
  bool run_until(const std::function<bool()>& done, int64_t limit_ns = 30 * env::kSecond) {
    return scheduler_.run_until(done, limit_ns);
  }
  /// These call the controller and wait for the answer.
  Status create_group(uint64_t at, uint64_t group, std::vector<uint64_t> nodes);
  /// With the command of cluster version 1, as older logs contain it. Waits until the node votes.
  Status add_member(uint64_t at, uint64_t group, uint64_t node);
  Status remove_member(uint64_t at, uint64_t group, uint64_t node);
  ChangeResult change(uint64_t at, registry::RegistryCommand command, ChangeOptions options = {});
  registry::RegistryOutcome propose(uint64_t at, const registry::RegistryCommand& command);
  /// Makes this node leader in a new term, as an election would.
  void elect(uint64_t group, uint64_t node);

  /// While true, splits are not committed. Those that wait are committed at the end.
  void set_splits_hang(bool hang);
  /// Asked before group 0 takes a command. False: the command is lost.
  std::function<bool(NodeId from, const registry::RegistryCommand&)> takes_command;
  /// If true, the hosts notice at once that a node is not connected.
  bool has_pulses = false;
  /// Reads of ranges return this error.
  Status range_reads;

  // -- Observations of a test.
  FakeGroup& group(uint64_t id) { return groups_[GroupId(id)]; }
  const registry::RegistryView& view(uint64_t node);
  std::vector<uint64_t> voters(uint64_t group);
  std::vector<uint64_t> learners(uint64_t group);
  bool hosts(uint64_t node, uint64_t group) {
    return this->node(node).log.contains(GroupId(group));
  }
  bool ready(uint64_t id) { return node(id).ready > 0; }
  /// Violated guarantees, one per line.
  const std::vector<std::string>& violations() const { return violations_; }

  env::SimScheduler& scheduler() { return scheduler_; }
  /// An executor that belongs to no node, to receive answers.
  env::Executor& caller() { return *network_; }
  /// Called before a membership change is executed, to do something in between.
  std::function<void(GroupId, const raft::ConfChange&)> before_change;
  /// Called after each new configuration, also when a joint one ends.
  std::function<void(GroupId, const raft::ConfState&)> after_change;
  /// Called when a linearizable read of group 0 is about to be answered.
  std::function<void(NodeId)> before_read_answer;

 private:
  friend class FakeHost;
  friend class FakeTransport;

  void beat();
  void keep_leader(GroupId id, FakeGroup& group);
  void lose_leader(GroupId id, FakeGroup& group);
  void set_leader(GroupId id, FakeGroup& group, ReplicaId leader);
  void announce(GroupId id, const FakeGroup& group);
  void deliver(GroupId id, FakeGroup& group);
  void deliver_to(GroupId id, FakeGroup& group, FakeNode& node, StoredReplica& stored);
  void append(GroupId id, FakeGroup::Entry entry);
  /// Applies a split on all members.
  ApplyResult split(GroupId id, const SharedBytes& command);
  bool reachable(ReplicaId replica, GroupId group);
  /// The leader's belief, as with Raft's CheckQuorum: remains true for a while after a failure.
  bool seems_active(ReplicaId replica, GroupId group);
  bool has_quorum(GroupId id, const FakeGroup& group);
  bool alive(NodeId id, uint64_t boot_count);
  FakeNode* find(const std::string& raft_address);
  /// Runs `task` on the node's worker after `delay_ns`, unless the process has ended by then.
  void post_to(FakeNode& node, int64_t delay_ns, Task task);
  /// A replica of a deleted group is gone. A later group with the same number starts from nothing.
  void replica_deleted(GroupId id);
  void violate(std::string what) { violations_.push_back(std::move(what)); }
  void end_process(FakeNode& node);
  void destroy_process(FakeNode& node);

  env::SimScheduler scheduler_;
  env::SimEnvironment world_;
  std::unique_ptr<env::Executor> network_;
  std::map<NodeId, FakeNode> nodes_;
  std::map<NodeId, StartOptions> start_options_;
  std::map<GroupId, FakeGroup> groups_;
  FakeRanges ranges_;
  bool splits_hang_ = false;
  std::set<ReplicaId> created_;
  std::vector<std::string> violations_;
  Prng random_;
};

}  // namespace multiraft::cluster::testing

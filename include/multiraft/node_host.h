#pragma once
// An embedded node: replicas of many Raft groups inside a program, with the program's own state
// machines. docs/use/library.md is an introduction.
//
//   multiraft::Options options{.id = multiraft::NodeId(1), .state_dir = "/var/lib/counter"};
//   options.state_machines = multiraft::in_memory<Counter>();
//   auto host = multiraft::NodeHost::start(std::move(options));
//   (*host)->propose(multiraft::GroupId(1), "add 5");
//
// All methods are thread-safe, except stop(). Methods without a callback block: never call them
// from callbacks or listeners; that aborts. After the errors kUnavailable, kOverloaded and
// kNotLeader nothing has happened, and the call can be repeated.

#include <concepts>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <type_traits>
#include <utility>
#include <vector>

#include "multiraft/any_invocable.h"
#include "multiraft/bytes.h"
#include "multiraft/listener.h"
#include "multiraft/memory_state_machine.h"
#include "multiraft/options.h"
#include "multiraft/state_machine.h"
#include "multiraft/status.h"
#include "multiraft/types.h"

namespace multiraft {

enum class Outcome : uint8_t {
  kApplied,     ///< The command is durable on a majority and was executed. It cannot be lost.
  kNotApplied,  ///< The command was not executed and never will be.
  kUnknown,  ///< The command may have been executed, or may still be. Read the state to find out.
};

struct ProposalResult {
  Outcome outcome = Outcome::kUnknown;
  Status status;       ///< Ok if and only if the command was applied; otherwise the reason.
  ApplyResult result;  ///< The answer of the state machine.
  LogIndex index;      ///< The index of the command in the log of the group.
};

/// Which writes a read is guaranteed to see.
enum class Consistency : uint8_t {
  kLinearizable,  ///< All writes that were acknowledged before. Asks a majority of the members.
  kLease,  ///< The same, but without messages while the leader has a lease (Options::leases).
  kLocal,  ///< Only those that this replica has applied. Works without a majority.
};

enum class Role : uint8_t { kFollower, kLearner, kCandidate, kLeader };

struct GroupStatus {
  GroupId group;
  Role role = Role::kFollower;  ///< Of the replica on this node.
  NodeId leader;                ///< 0 if unknown.
  Term term;
  LogIndex first_index, last_index;  ///< Of the log on this node.
  LogIndex commit_index, applied_index;
  std::vector<GroupMember> members;  ///< Sorted by node.
  std::string stopped;               ///< Why this replica has stopped serving; empty if it has not.
};

struct NodeStatus {
  NodeId node;
  std::string address;
  bool connected = false;  ///< Always true for this node.
};

/// Whether a change may leave a group without a majority of live voters. The last voter can never
/// be removed.
enum class Force : uint8_t { kNo, kYes };

/// A change of the cluster that takes a while. It continues if the node that started it fails.
struct OperationStatus {
  enum class Kind : uint8_t { kChangeMembers, kDeleteGroup, kRemoveNode, kDrainNode, kOther };
  enum class State : uint8_t { kRunning, kDone, kFailed, kCancelled };

  uint64_t id = 0;
  Kind kind = Kind::kOther;
  State state = State::kRunning;
  GroupId group;  ///< 0: not about one group.
  NodeId node;    ///< 0: not about one node.
  uint32_t steps_total = 0, steps_left = 0;
  std::string detail;  ///< Why it failed.
};

/// Whether a repair is carried out, or only reports what it would do.
enum class RepairMode : uint8_t { kDryRun, kExecute };

struct RecoveryReport {
  struct Group {
    GroupId group;
    NodeId survivor;          ///< The node whose replica the group continues from.
    LogIndex last_index;      ///< The end of its log. Later writes are lost.
    bool has_leader = false;  ///< False in a dry run, and if no leader was seen in time.
  };
  std::vector<Group> groups;
  std::vector<GroupId> gone;  ///< Groups of which no replica is left.
};

struct RebuildReport {
  std::vector<GroupId> groups;  ///< Groups whose records are added or corrected.
  std::vector<NodeId> silent;   ///< Nodes that did not answer; their groups may still be missing.
};

class NodeHost {
 public:
  /// Starts a node and recovers its replicas. `listener` must outlive the node; it can be null.
  /// Errors: kInvalidArgument: invalid options. kConflict, kCorruption: the state directory cannot
  /// be used, or the engine has data that does not belong to it; nothing is erased. kUnavailable:
  /// the address cannot be used.
  static Result<std::unique_ptr<NodeHost>> start(Options options, Listener* listener = nullptr);
  /// Initializes an empty state directory, so that a node whose address is not local may create a
  /// cluster there, or `replace_lost_disk` may use it. Call it from a setup command, never at a
  /// regular start: a disk that is not mounted also looks empty. Errors: kConflict: the directory
  /// has the state of a node.
  static Status init(const std::string& directory);
  /// Calls stop(). In a forked child, both do nothing, and other calls return kCancelled.
  virtual ~NodeHost() = default;
  /// Transfers leaderships to other nodes, finishes pending requests and ends all threads. Takes at
  /// most 10 seconds. No other method can be called afterwards. Callbacks that are still owed
  /// come from this thread, with kCancelled or kUnknownOutcome: do not repeat their requests.
  virtual void stop() = 0;

  /// Waits until the node has joined its cluster and its replicas exist, and with Options::keyspace
  /// until it knows the ranges. kUnavailable: not within
  /// this time. kCancelled: it will not happen, see Listener::on_stopped.
  virtual Status wait_ready(int64_t timeout_ms = 30'000) = 0;
  /// The address of this node, for Options::join of other nodes.
  virtual std::string address() const = 0;

  // -- Data. The node must have a replica of the group, but need not be its leader.

  using OnProposed = absl::AnyInvocable<void(ProposalResult)>;
  /// Replicates a command (1 byte to 12 MiB), which all replicas then execute. Calls `done` once,
  /// from a thread of the node or in stop(). A result may have 12 MiB: a larger one may not get
  /// from the leader to this node, and the outcome is then unknown.
  virtual void propose_async(GroupId group, SharedBytes command, OnProposed done) = 0;
  ProposalResult propose(GroupId group, std::string_view command);

  /// The state machine is null if the status is an error.
  using OnReadable = absl::AnyInvocable<void(const Status&, const StateMachine*)>;
  /// Calls `done` once, from the worker thread of the group, where it can read the state machine.
  /// Anything slow, such as reading from disk, should be done elsewhere afterwards.
  virtual void read_async(GroupId group, Consistency consistency, OnReadable done) = 0;
  /// Calls `look` with the state machine, which must be a T, and returns its result:
  ///   host.read<Counter>(group, Consistency::kLinearizable, [](const Counter& c) { return c.sum;
  ///   })
  /// An exception of `look` is thrown again in the caller's thread.
  template <class T, std::invocable<const T&> Look>
  Result<std::invoke_result_t<Look, const T&>> read(GroupId group, Consistency consistency,
                                                    Look look) {
    std::optional<std::invoke_result_t<Look, const T&>> found;
    const Status status = visit(group, consistency, [&](const StateMachine& machine) {
      if constexpr (std::derived_from<T, MemoryStateMachine>) {
        found = look(static_cast<const T&>(*state_in_memory(machine)));
      } else {
        found = look(static_cast<const T&>(machine));
      }
    });
    if (!status) return status;
    return std::move(*found);
  }

  // -- Groups and members. Works on any node. These methods wait until the change is complete, at
  // most for Options::change_timeout_ms: then they return kUnknownOutcome and the change continues.
  // If nothing needs to change they return ok.

  /// Returns ok when the group has a leader. kConflict: the group exists with other members.
  virtual Status create_group(GroupId group, std::vector<NodeId> voters) = 0;
  /// Deletes the group and all of its data.
  virtual Status delete_group(GroupId group) = 0;
  /// Adds a member or changes its role. A new voter first receives all data. kConflict: the group
  /// would lose its majority.
  virtual Status set_member(GroupId group, GroupMember member, Force force = Force::kNo) = 0;
  virtual Status remove_member(GroupId group, NodeId node, Force force = Force::kNo) = 0;
  /// Replaces all members in one joint change.
  virtual Status set_members(GroupId group, std::vector<GroupMember> members,
                             Force force = Force::kNo) = 0;
  /// Removes a node, which can be dead, from the cluster. Other nodes replace it in its groups if
  /// possible.
  virtual Status remove_node(NodeId node, Force force = Force::kNo) = 0;
  /// Moves all leaderships away from a node, and keeps them away until undrain_node().
  virtual Status drain_node(NodeId node) = 0;
  virtual Status undrain_node(NodeId node) = 0;
  /// The running operations and those that ended last, as far as this node knows. Sorted by id.
  virtual std::vector<OperationStatus> operations() = 0;
  /// Cancels an operation and undoes its unfinished part. kNotFound: there is no such operation.
  /// kConflict: it cannot be cancelled.
  virtual Status cancel_operation(uint64_t id) = 0;

  /// Returns ok when node `to` is the leader; without `to`, the most suitable voter is chosen.
  /// kNotLeader: call this on the node of the leader. kUnknownOutcome: it may still take over.
  virtual Status transfer_leadership(GroupId group, NodeId to = {}) = 0;
  /// Saves the state of the replica on this node and cuts its log. This also happens automatically.
  /// Returns the index up to which the state is saved.
  virtual Result<LogIndex> take_snapshot(GroupId group) = 0;

  /// kNotFound: this node has no replica of the group.
  virtual Result<GroupStatus> group_status(GroupId group) = 0;
  /// The groups that have a replica on this node, sorted.
  virtual std::vector<GroupId> groups() = 0;
  /// All nodes of the cluster, sorted.
  virtual std::vector<NodeStatus> nodes() = 0;

  // -- After a disaster.

  /// Lets the registry and each group that has no majority without the `lost` nodes continue from
  /// its best survivor. **Acknowledged writes can be lost.**
  /// kConflict: no group needs this, a lost node answers, or another node does not. kUnavailable:
  /// the registry has no leader for another reason.
  virtual Result<RecoveryReport> unsafe_recover(std::vector<NodeId> lost, RepairMode mode) = 0;
  /// Adds the groups that have replicas but are missing from the registry.
  virtual Result<RebuildReport> unsafe_rebuild_registry(RepairMode mode) = 0;
  /// Lets the keys that have lost their last copy start empty. After a repair, they return
  /// kUnavailable until this call, or until they are restored.
  virtual Status unsafe_accept_lost_keys() = 0;

 protected:
  /// Calls `look` on the worker thread of the group and waits for it.
  virtual Status visit(GroupId group, Consistency consistency,
                       absl::AnyInvocable<void(const StateMachine&)> look) = 0;
};

/// Lets a node start over after StopReason::kStateRollback. Call it after the NodeHost was
/// destroyed. It moves the old replicas aside; at its next start the node joins the cluster with
/// new ones, which receive their data from the other members.
Status give_up_replicas(const std::string& state_dir);

}  // namespace multiraft

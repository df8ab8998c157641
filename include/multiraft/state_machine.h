#pragma once
// What a user of libmultiraft implements: a deterministic state machine, one instance per group.
//
// apply() must be deterministic: it may depend only on the state and the command. No clock, no
// random number, no setting that differs between nodes (trap 44).

#include <cstdint>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "multiraft/any_invocable.h"
#include "multiraft/bytes.h"
#include "multiraft/status.h"
#include "multiraft/types.h"

namespace multiraft {

/// One committed command.
struct Command {
  LogIndex index;
  Term term;
  std::string_view data;  ///< Valid during the call.
};

/// What apply() returns to the client that proposed. Small codes travel without an allocation.
struct ApplyResult {
  uint64_t code = 0;  ///< Defined by the state machine; 0 means success.
  SharedBytes data;
};

/// A group that is split off from another one and starts with a part of its state. Every member of
/// the parent group gets a replica of it.
struct Offspring {
  GroupId group;
  std::vector<ReplicaId> voters{};
  std::vector<ReplicaId> learners{};
  friend bool operator==(const Offspring&, const Offspring&) = default;
};
/// The index at which the state and the log of an offspring begin.
inline constexpr LogIndex kOffspringIndex{10};
inline constexpr Term kOffspringTerm{1};

/// A consistent view of the state at one applied index. Any one thread may read it, chunk by chunk,
/// while the state machine goes on.
class SnapshotReader {
 public:
  virtual ~SnapshotReader() = default;
  virtual LogIndex applied_index() const = 0;
  virtual Term applied_term() const = 0;
  /// Replaces `chunk` by the next piece, of about `bytes_target` bytes. Empty means the end.
  virtual Status next(size_t bytes_target, std::string& chunk) = 0;
};

/// Receives the chunks of a SnapshotReader, in order. The current state stays untouched until
/// finish().
class SnapshotWriter {
 public:
  virtual ~SnapshotWriter() = default;
  virtual Status append(std::string_view chunk) = 0;
  /// Replaces the whole state atomically, also with respect to a crash; applied_index() is then the
  /// snapshot's. If finish() is not called, the destructor discards everything received. Runs on a
  /// thread that may block: nothing is applied meanwhile, but the state may be read. kNoSpace and
  /// kOverloaded must leave the old state, also on disk; any other error stops the node.
  virtual Status finish() = 0;
};

/// The replicated state of one group. Its worker makes all calls, except on readers and writers.
class StateMachine {
 public:
  virtual ~StateMachine() = default;

  /// Reports whether this program knows the version and kind of the command. Called for each
  /// command before apply(). After kUnsupported the replica stops before this command until the
  /// node runs a newer program: skipping what others apply would make the copies differ. A
  /// malformed command counts as known: every program refuses it alike, with a result code.
  virtual Status check(std::string_view command) const {
    (void)command;
    return Status::ok();
  }
  /// A state machine has no clock. If this returns true, the leader that proposes `command` appends
  /// its own time: eight bytes, little-endian, milliseconds since 1970. This method sees commands
  /// as they were proposed; all other methods see them with the time appended.
  virtual bool takes_time(std::string_view command) const {
    (void)command;
    return false;
  }
  /// Applies commands in log order and fills one result per command. `last` is the position reached
  /// afterwards, which may be beyond the last command (entries without a command); it becomes the
  /// applied index atomically with the commands' effects. Effects may stay buffered until the
  /// engine's commit(). An error means a failing disk; bad commands get result codes.
  virtual Status apply(std::span<const Command> commands, LogIndex last_index, Term last_term,
                       std::span<ApplyResult> results) = 0;
  /// The group that this command is to split off, or nullopt for an ordinary command. Must not
  /// depend on the state.
  virtual std::optional<Offspring> offspring_of(std::string_view command) const {
    (void)command;
    return std::nullopt;
  }
  /// Called instead of apply() for a command with an offspring. Makes one atomic change, together
  /// with what was applied before it. Result code 0: the state has divided. The part that leaves
  /// becomes the state of the replica `newborn` on this node, which the engine's open() finds after
  /// the commit; if `newborn` is 0 this node has no such replica and the part is dropped. Any other
  /// code: only the position changed. No further command is applied before the commit.
  virtual Status apply_split(const Command& command, ReplicaId newborn, ApplyResult& result) {
    (void)command, (void)newborn, (void)result;
    return {StatusCode::kInternal, "this state machine cannot be split"};
  }
  /// For a command that relies on something that was prepared on the node of every member: the
  /// voters and learners, ascending. It only enters the log while the group has exactly these.
  /// Empty for an ordinary command. Must not depend on the state.
  virtual std::vector<ReplicaId> voters_assumed(std::string_view command) const {
    (void)command;
    return {};
  }
  /// Disk reads that have to happen before commands can be applied.
  struct Prefetch {
    /// Runs on a thread that may block; null if everything needed is in memory. Nothing is applied
    /// to this state machine meanwhile. It may run or be destroyed after this state machine is
    /// gone, but not after the engine is.
    absl::AnyInvocable<void()> reads;
    /// How many commands, from the first on, can be applied afterwards without waiting for the
    /// disk: no more than can be looked up quickly. 0, without `reads`: the first one needs the
    /// state of another group, which is not there yet. The host asks again after a moment.
    /// If it is 0 with `reads`, the host asks again when they have run.
    size_t commands = 0;
    /// Only with 0 commands: the first one cannot be applied until an operator removes this cause,
    /// such as a full disk. Meanwhile the replica accepts no entries, and does not lead if another
    /// member can.
    Status obstacle{};
  };
  /// Called before apply() of these commands; there is at least one.
  virtual Prefetch prefetch(std::span<const Command> commands) {
    return {nullptr, commands.size()};
  }
  /// Position of the state, including effects that are still buffered.
  virtual LogIndex applied_index() const = 0;
  virtual Term applied_term() const = 0;
  /// The state up to here survives a crash of the machine without the log. The log must be kept
  /// from the next index on.
  virtual LogIndex durable_index() const = 0;
  /// True if the state lives in memory only and durable_index() is 0. The host then saves snapshots
  /// to disk itself and, at a restart, loads the last one before it replays the log.
  virtual bool in_memory() const { return false; }
  virtual Result<std::unique_ptr<SnapshotReader>> snapshot() = 0;
  /// Starts to receive the state of another replica, which stands at this position.
  virtual Result<std::unique_ptr<SnapshotWriter>> restore(LogIndex index, Term term) = 0;
  /// A hash that is equal on all replicas at the same applied index. Reads the whole state.
  virtual Result<uint64_t> hash() = 0;
};

/// Creates the state machines of a node and gives them a common store. Shared by all workers: open,
/// commit and request_flush may be called from any of them, each for its own groups, and must not
/// wait for the disk. destroy and groups are called from threads that may block.
class StateMachineEngine {
 public:
  virtual ~StateMachineEngine() = default;

  /// Returns the state of the group as it was left, or an empty one at index 0.
  virtual Result<std::unique_ptr<StateMachine>> open(GroupId group) = 0;
  /// Deletes all state of these groups, none of which has an open state machine. A group without
  /// state is no error. Durable before it returns. After an error any state may still be there, or
  /// come back after a crash; kOverloaded and kNoSpace are tried again later. Any thread; several
  /// calls for different groups may run at once.
  virtual Status destroy(std::span<const GroupId> groups) = 0;
  /// The groups that have a state here. Used to find removals that a crash interrupted. Any thread.
  /// Empty if no state outlives the process.
  virtual Result<std::vector<GroupId>> groups() { return std::vector<GroupId>(); }
  /// A replica that a split has created on this node.
  struct Birth {
    ReplicaId replica;
    Offspring group;
  };
  /// Replicas created by splits and not yet passed to forget_birth(): their states are durable, but
  /// after a crash their logs may be missing. Any thread. Empty if no state outlives the process.
  virtual Result<std::vector<Birth>> births() { return std::vector<Birth>(); }
  /// Called once the log of the replica is durable. Any thread. Need not be durable itself.
  virtual void forget_birth(GroupId group) { (void)group; }
  /// Ends a worker's turn: what its state machines buffered since the last call becomes visible,
  /// and clients may be answered. `worker` is the number of the caller, from 0.
  virtual Status commit(uint32_t worker) = 0;
  /// Asks for durable_index() to advance soon. Returns at once.
  virtual void request_flush() = 0;
  /// kOverloaded while the engine's background work falls behind the writes. Leaders then refuse
  /// clients' writes, so that commit() never has to. Called often, from any thread; must not wait.
  virtual Status keeps_up() const { return Status::ok(); }
};

}  // namespace multiraft

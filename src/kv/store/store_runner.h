#pragma once
// Runs the commands of one store, for both engines. What a command reads depends on what it finds,
// so it cannot be looked up in advance. Instead prefetch() runs the commands, on the worker or on
// the pool, and apply() only writes their effects. An effect that is too large for the memory is
// written by the pool as well, and apply() only reports it.

#include <functional>
#include <memory>
#include <span>
#include <vector>

#include "kv/command.h"
#include "kv/range_descriptor.h"
#include "kv/store.h"
#include "multiraft/state_machine.h"

namespace multiraft::kv {

class KvReader;
class RowStore;

/// The committed rows of a store for one command, with a spill() that works. For a thread that may
/// block.
class SpillingRows : public StoreRows {
 public:
  /// True once spill() was called. The rows are then of no use to other commands.
  virtual bool has_spilled() const = 0;
  /// Raises buffer_bytes_max() as far as the node's memory allows, to spare the disk.
  virtual void enlarge_buffer() = 0;
  /// Makes the spilled changes visible and durable, atomically with the position of `entry`. After
  /// kNoSpace, kOverloaded and kUnavailable the state is unchanged.
  virtual Status install(const Command& entry) = 0;
};

/// Used on the group's worker.
class StoreRunner {
 public:
  /// Empty for an engine that keeps everything in memory.
  struct Spilling {
    LogIndex applied;  ///< Only the entry after this one can be installed.
    std::function<Result<std::unique_ptr<SpillingRows>>()> open;  ///< Called on the pool.
    uint64_t (*now_ns)();  ///< A monotonic clock. Called on both threads.
  };

  /// `machine` is null on a node that has no stores.
  StoreRunner(StoreMachine* machine, GroupId group) : machine_(machine), group_(group) {}

  /// StateMachine::check() for any command.
  Status check(std::string_view command) const;
  /// The first command is that of a store. `applied` reads the state before it, or is null if
  /// readers do not see that yet.
  StateMachine::Prefetch prefetch(std::span<const Command> commands,
                                  std::shared_ptr<const KvReader> applied, Spilling spilling = {});
  /// The first command that writes a row makes an explicit group a store.
  Result<ApplyResult> apply(const Command& entry, const CommandView& command,
                            RangeDescriptor& descriptor, RowStore& rows);
  /// Call this after the state was replaced.
  void forget() { prepared_.reset(); }

 private:
  struct Prepared;

  StoreMachine* const machine_;
  const GroupId group_;
  /// Shared with a task of the pool, which may outlive this.
  std::shared_ptr<Prepared> prepared_;
};

}  // namespace multiraft::kv

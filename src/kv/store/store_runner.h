#pragma once
// Runs the commands of one store, for both engines. What a command reads depends on what it finds,
// so it cannot be looked up in advance. Instead prefetch() runs the commands, on the worker or on
// the pool, and apply() only writes their effects.

#include <memory>
#include <span>
#include <vector>

#include "kv/command.h"
#include "kv/range_descriptor.h"
#include "multiraft/state_machine.h"

namespace multiraft::kv {

class KvReader;
class RowStore;
class StoreMachine;

/// Used on the group's worker.
class StoreRunner {
 public:
  /// `machine` is null on a node that has no stores.
  StoreRunner(StoreMachine* machine, GroupId group) : machine_(machine), group_(group) {}

  /// StateMachine::check() for any command.
  Status check(std::string_view command) const;
  /// The first command is that of a store. `applied` reads the state before it, or is null if
  /// readers do not see that yet.
  StateMachine::Prefetch prefetch(std::span<const Command> commands,
                                  std::shared_ptr<const KvReader> applied);
  /// The first command that writes a row makes an explicit group a store.
  Result<ResultCode> apply(const Command& entry, const CommandView& command,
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

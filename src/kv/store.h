#pragma once
// Stores: groups whose rows and commands are defined by another module (mvcc). The engines only
// keep their rows in order and say when commands are committed. No other command or read of this
// module touches such rows; snapshots, hashes and backups treat them like any others.

#include <absl/container/btree_map.h>
#include <absl/functional/function_ref.h>

#include <cstdint>
#include <memory>
#include <span>
#include <string>
#include <string_view>

#include "kv/store/effect_budget.h"
#include "kv/store/long_commands.h"
#include "multiraft/bytes.h"
#include "multiraft/status.h"
#include "multiraft/types.h"

namespace multiraft::kv {

/// Key -> new row; empty if the row is removed.
using RowChanges = absl::btree_map<std::string, std::string>;
/// The memory of one such change besides its bytes: two strings, their allocations and the tree.
inline constexpr size_t kChangeOverheadBytes = 128;

/// The rows of a store in one state. No row is empty. For one thread.
/// kUnavailable: the replica is being removed; or, with ReadTier::kCached, the disk would be needed
/// or too much has been read for a worker.
class StoreRows {
 public:
  /// Returns false to end the scan. May call find() and scan().
  using Visit = absl::FunctionRef<bool(std::string_view key, std::string_view row)>;

  virtual ~StoreRows() = default;
  /// Valid until the next find(); empty if there is no such row.
  virtual Result<std::string_view> find(std::string_view key) = 0;
  /// Visits the rows in [start, end) in the order of their keys.
  virtual Status scan(std::string_view start, std::string_view end, Visit visit) = 0;

  /// A command whose changes take more memory than this must pass them to spill().
  virtual size_t buffer_bytes_max() const { return SIZE_MAX; }
  /// Takes over changes of the running command, which find() and scan() then include. Ends the
  /// validity of found rows, and must not be called during a scan. After kUnavailable the engine
  /// runs the command again, with rows that can do this.
  virtual Status spill(const RowChanges& /*changes*/) {
    return {StatusCode::kUnavailable, "too many changes for the memory"};
  }
};

/// Rows as they are after some changes. Those may grow between calls, but not during a scan.
class ChangedRows final : public StoreRows {
 public:
  ChangedRows(StoreRows& below, const RowChanges& changes) : below_(below), changes_(changes) {}
  Result<std::string_view> find(std::string_view key) override;
  Status scan(std::string_view start, std::string_view end, Visit visit) override;
  size_t buffer_bytes_max() const override { return below_.buffer_bytes_max(); }

 private:
  StoreRows& below_;
  const RowChanges& changes_;
};

/// What a command does. The engine takes `rows`; derived classes carry the rest to committed().
struct StoreEffect {
  virtual ~StoreEffect() = default;
  RowChanges rows;
  /// The changes that StoreRows::spill() has taken belong to the effect, and precede `rows`.
  /// Otherwise they are discarded.
  bool has_spilled_rows = false;
  size_t removed_bytes = 0;  ///< Size of the rows that are removed.
  size_t other_bytes = 0;    ///< Memory that the derived class holds.
  uint64_t cost = 0;         ///< The admission::Cost on this replica, which the engine sets.
  SharedBytes receipt;       ///< Becomes the data of the ApplyResult. See StoreInterest::receipts.
};

/// What this node wants to know about commands, besides their rows.
struct StoreInterest {
  uint64_t asker = 0;     ///< The answers of commands with this asker; 0: none.
  bool events = false;    ///< The changed keys.
  bool previous = false;  ///< With each of them the version before.
  bool receipts = false;  ///< For the other askers. A leader returns them with its results.
};

/// Executes the commands of all stores of a node, and hears what became of them. Calls about a
/// group come on its worker's thread unless they say otherwise, and must not block.
class StoreMachine {
 public:
  virtual ~StoreMachine() = default;

  /// Asked before commands are run, which may be some turns before they are committed.
  virtual StoreInterest interest(GroupId group) = 0;
  /// Any thread. Changes nothing, so a command may be run again. The rows of the effect must depend
  /// only on `command` and `rows`. Errors are those of `rows`.
  virtual Result<std::unique_ptr<StoreEffect>> run(std::string_view command, StoreRows& rows,
                                                   const StoreInterest& interest) const = 0;
  /// The effects, in log order, are visible to readers. Called inside the engine's commit(): must
  /// not call the engine or the host, except to read and to post tasks.
  virtual void committed(GroupId group, std::span<const std::unique_ptr<StoreEffect>> effects) = 0;
  /// A snapshot has replaced the state by that of a store. Any thread, while nothing is applied.
  virtual void replaced(GroupId group) = 0;
  /// The state machine of a group, which need not be a store, no longer exists.
  virtual void closed(GroupId group) = 0;

  LongCommands& long_commands() { return long_commands_; }
  EffectBudget& effect_budget() { return effect_budget_; }

 private:
  LongCommands long_commands_;
  EffectBudget effect_budget_;
};

}  // namespace multiraft::kv

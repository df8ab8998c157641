#pragma once
// The effects of commands, implemented once for both engines, which only store rows.

#include <functional>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <utility>

#include "kv/command.h"
#include "kv/idempotency_keeper.h"
#include "kv/outcome.h"
#include "kv/range_descriptor.h"
#include "kv/record.h"
#include "kv/store.h"
#include "kv/store/store_runner.h"
#include "kv/stored_value.h"
#include "kv/transaction_reads.h"
#include "multiraft/state_machine.h"

namespace multiraft::kv {

class PinSink;
class TxnTable;

/// A deletion copies each pinned row, so one command deletes at most this much of such a span.
inline constexpr size_t kErasedPieceKeysMax = 1'000;
inline constexpr size_t kErasedPieceBytesMax = 4 * limits::kMiB;

/// The rows of one group, including the effects of all earlier commands, committed or not. The
/// engine buffers what is written. Errors mean a failing disk.
class RowStore {
 public:
  virtual ~RowStore() = default;
  /// The contents of a row, valid until the next call; empty if there is no such row.
  virtual Result<std::string_view> find(Space space, std::string_view key) = 0;
  /// See WalkSpan.
  virtual Status walk(std::string_view start, std::string_view end, VisitRow visit) = 0;
  virtual void put(Space space, std::string_view key, const ValueHead& head,
                   std::string_view value) = 0;
  /// Watchers get the value that was just put as a change at this revision, not at its own.
  virtual void report_at(Revision /*at*/) {}
  /// `at` is the revision of the removing command. Except in Space::kData the row need not exist.
  virtual void erase(Space space, std::string_view key, Revision at) = 0;
  /// A value of this size is being erased.
  virtual void count_erased(size_t /*value_bytes*/) {}
  /// Instead of a put() in Space::kHistory with the contents of the key's row, which has this size
  /// and is about to change. Returns false if the caller must put it. Otherwise the engine copies
  /// it without keeping it in memory, and the saved row may appear before its entry is committed.
  virtual bool save_at_commit(std::string_view /*key*/, std::string_view /*saved_row*/,
                              size_t /*stored_bytes*/) {
    return false;
  }
  /// True if a deletion or an expiry has saved so much that it must leave the rest to another
  /// entry.
  virtual bool is_piece_full() const { return false; }
  /// In Space::kData. Counts its work with admission::Meter.
  virtual Status erase_range(std::string_view start, std::string_view end, Revision at) = 0;
  /// Watchers cannot be told what the command at this revision has changed: for them history
  /// begins again behind it.
  virtual void forget_changes(Revision at) = 0;
  /// Takes over the rows of the step's right range and returns its descriptor. It is an error if
  /// that range is not frozen on this node: StateMachine::prefetch() waits for it.
  virtual Result<RangeDescriptor> take_rows(const MergeStep& step) = 0;
  /// A replica has reported the hash of its state.
  virtual void note(const StateReport& report) = 0;
  /// Mirrors Space::kIdempotency; the caller changes both alike. After a split, a merge or a
  /// snapshot it is built from the committed rows. Valid until take_rows().
  virtual Result<IdempotencyIndex*> idempotency_index() = 0;
  /// Mirrors Space::kTransactions. Null if the group cannot have such rows.
  virtual TxnTable* transactions() { return nullptr; }
  /// Space::kData in order, until the next write. Null if the group cannot be a store.
  virtual std::unique_ptr<StoreRows> store_rows() { return nullptr; }
  /// Keeps the effect for StoreMachine::committed().
  virtual void report(std::unique_ptr<StoreEffect> /*effect*/) {}
};

/// Applies the commands of one group.
class Applier {
 public:
  explicit Applier(StoreMachine* stores = nullptr, GroupId group = {}, PinSink* pins = nullptr)
      : group_(group), pins_(pins), store_(stores, group) {}

  /// `descriptor` says which keys the group owns. Commands may change it.
  Status apply(std::span<const Command> commands, RangeDescriptor& descriptor, RowStore& rows,
               std::span<ApplyResult> results);
  const IdempotencyKeeper& idempotency() const { return idempotency_; }
  /// Call this after the state was replaced.
  void forget() {
    idempotency_.reset();
    store_.forget();
  }
  /// Index of the last applied command if that was a checkpoint; otherwise 0.
  LogIndex checkpoint() const { return checkpoint_; }
  StoreRunner& store() { return store_; }
  const StoreRunner& store() const { return store_; }

 private:
  /// `view` is the decoded command.
  Result<ApplyResult> apply_one(const Command& command, CommandView& view,
                                RangeDescriptor& descriptor, RowStore& rows);
  Result<ResultCode> merge(const Command& entry, const CommandView& command,
                           RangeDescriptor& descriptor, RowStore& rows);
  Result<ApplyResult> apply_once(const KeyedRequest& request, RowStore& rows);
  /// The result of a command that cannot be executed now.
  Result<ApplyResult> refuse(ResultCode why, const Command& entry, const CommandView& command,
                             const RangeDescriptor& descriptor, RowStore& rows);
  Result<ApplyResult> apply_load(const CommandView& command, RangeDescriptor& descriptor,
                                 LogIndex index, RowStore& rows);
  Result<ApplyResult> apply_step(const CommandView& command, RangeDescriptor& descriptor,
                                 LogIndex index, RowStore& rows);

  const GroupId group_;
  PinSink* const pins_;
  IdempotencyKeeper idempotency_;
  LogIndex checkpoint_;
  StoreRunner store_;
};

/// Call this when the state moves from one index to another without commands. Only an unsafe
/// recovery skips billions of entries. Consumers may have seen the writes that it has lost, so the
/// range drops its pins. So may the holders of its fences, which therefore break.
void note_recovery(LogIndex from, LogIndex to, RangeDescriptor& descriptor);

/// The error for a read of keys that belong, at least partly, to another range.
Status not_owned_status(GroupId group);
/// The error for a group whose state machine is gone.
Status closed_status();
/// The error of RowStore::take_rows().
Status neighbour_missing(const MergeStep& step);
/// True if this split of the range is possible.
bool fits(const SplitRange& split, const RangeDescriptor& descriptor);
/// True if all keys of the transaction belong to the group.
bool owns_all(const RangeDescriptor& descriptor, const Transaction& transaction);
/// When a key that is written at `now` expires; 0 without a time to live.
WallTime expiry_after(WallTime now, uint32_t ttl_seconds);

}  // namespace multiraft::kv

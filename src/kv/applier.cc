// This file is long because it defines the effect of every command. All replicas must agree on
// these effects, so they are kept in one place for review.

#include "kv/applier.h"

#include <absl/container/flat_hash_map.h>

#include <algorithm>
#include <string>
#include <utility>

#include "admission/command_costs.h"
#include "base/assert.h"
#include "base/coverage.h"
#include "base/small_limits.h"
#include "base/span.h"
#include "kv/append.h"
#include "kv/counter.h"
#include "kv/fence_runner.h"
#include "kv/pins/pin_runner.h"
#include "kv/pins/pin_sink.h"
#include "kv/pins/saving_rows.h"
#include "kv/range_merge.h"
#include "kv/refill.h"
#include "kv/row_keys.h"
#include "kv/txn/lock_conflicts.h"
#include "kv/txn/step_runner.h"

namespace multiraft::kv {
namespace {

constexpr uint64_t kMsPerSecond = 1'000;

using Present = std::optional<StoredValue>;

/// True if the condition holds for this contents of the key's row.
bool holds(const Condition& condition, const Present& present) {
  switch (condition.kind) {
    case Condition::Kind::kNone:
      return true;
    case Condition::Kind::kExists:
      return present.has_value();
    case Condition::Kind::kAbsent:
      return !present;
    case Condition::Kind::kRevision:
      return present && present->revision == condition.revision;
  }
  MR_UNREACHABLE("condition kind");
}

/// The key in the row that remembers the request.
std::string_view key_of(const CommandView& command) {
  return command.kind == CommandKind::kTransaction ? remembering_key(command.transaction)
                                                   : command.key;
}

KeyedRequest keyed_request(const Command& entry, const CommandView& command,
                           const RangeDescriptor& descriptor) {
  // The time that the leader has appended is not part of the request.
  const std::string_view request = entry.data.substr(0, entry.data.size() - sizeof(WallTime));
  return {command, key_of(command), fingerprint_of(request), descriptor, entry.index};
}

template <class Items>
bool owns_each(const RangeDescriptor& descriptor, const Items& items) {
  return std::all_of(items.begin(), items.end(),
                     [&](const auto& item) { return descriptor.owns(item.key); });
}

/// True if all keys of the command belong to the group, so that it has all its effects here.
bool is_owned(const CommandView& command, const RangeDescriptor& descriptor) {
  if (descriptor.frozen) return false;
  // Even a command that touches no key leaves a row, if it is to be remembered.
  if (!command.options.token.empty() && !descriptor.owns(key_of(command))) return false;
  switch (command.kind) {
    case CommandKind::kPut:
    case CommandKind::kDelete:
      return descriptor.owns(command.key);
    case CommandKind::kDeleteRange:
      return descriptor.owns(command.key, command.end);
    case CommandKind::kTransaction:
      return owns_all(descriptor, command.transaction);
    case CommandKind::kExpire:
      return owns_each(descriptor, command.expiring);
    case CommandKind::kLoad:
      if (!is_refill(command)) return owns_each(descriptor, command.load.rows);
      return descriptor.is_unclaimed();
    case CommandKind::kCheckpoint:
    case CommandKind::kReport:
    case CommandKind::kClaim:
    case CommandKind::kSplit:
    case CommandKind::kFreeze:
    case CommandKind::kAbsorb:
    case CommandKind::kCancelMerge:
    case CommandKind::kThaw:
    case CommandKind::kStore:
    case CommandKind::kPin:
    case CommandKind::kFence:
    case CommandKind::kStep:  // See owns_step().
      return true;
  }
  MR_UNREACHABLE("command kind");
}

/// Why the command cannot be executed in this state. kApplied if it can, and its appends then have
/// their id.
Result<ResultCode> obstacle_to(CommandView& command, RangeDescriptor& descriptor, RowStore& rows) {
  if (descriptor.kind != RangeDescriptor::Kind::kExplicit && !is_owned(command, descriptor)) {
    return ResultCode::kNotInRange;
  }
  if (descriptor.restore.run && descriptor.restore.closes(command)) return ResultCode::kRestoring;
  if (!descriptor.fences.marks().empty()) {
    spare_fenced_keys(command, descriptor.fences);
    if (fence_against(command, descriptor.fences) != 0) return ResultCode::kWriteFenced;
  }
  const Result<bool> is_locked = meets_lock(rows, command);
  if (!is_locked) return is_locked.status();
  if (*is_locked) return ResultCode::kLocked;
  if (command.kind != CommandKind::kTransaction) return ResultCode::kApplied;
  return take_append_id(command.transaction, command.time, descriptor, rows);
}

ResultCode claim(const CommandView& command, RangeDescriptor& descriptor) {
  if (descriptor.kind != RangeDescriptor::Kind::kRange || descriptor.version > 1) {
    return ResultCode::kStaleRange;
  }
  if (descriptor.version == 0) {
    descriptor.version = 1;
    descriptor.start = command.key;
    descriptor.end = command.end;
  }
  const bool same = descriptor.start == command.key && descriptor.end == command.end;
  return same ? ResultCode::kApplied : ResultCode::kStaleRange;
}

/// Lets the revisions of the group go on above those of a backup: a client that has seen one of the
/// former cluster never meets the same number on something else.
void rise_above(Revision floor, LogIndex index, RangeDescriptor& descriptor) {
  if (descriptor.revision_at(index) <= floor) descriptor.base = floor.value + 1 - index.value;
}

/// Executes one command.
class Runner {
 public:
  Runner(RowStore& rows, const CommandView& command, Revision revision,
         const RangeDescriptor& descriptor)
      : rows_(rows),
        command_(command),
        revision_(revision),
        pins_(descriptor.pins),
        append_id_(descriptor.last_append) {}

  Status run(Outcome& outcome);

 private:
  Result<Present> find(std::string_view key) { return present_of(rows_.find(Space::kData, key)); }
  /// `present` is null if the old value was not looked up. Then an old expiry time may remain in
  /// its space, where it has no effect.
  void put(std::string_view key, std::string_view value, uint32_t ttl_seconds,
           const Present* present);
  void put_until(std::string_view key, std::string_view value, WallTime expires_at);
  void erase(std::string_view key, const StoredValue& present, size_t value_bytes);
  void drop_expiry(std::string_view key, const StoredValue& present);

  Status run_write(Outcome& outcome);
  Status run_transaction(Outcome& outcome);
  Status run_operation(const Operation& operation, TransactionReads& reads,
                       OperationResult& result);
  Status run_piece_of_deletion(Outcome& outcome);
  Status run_expire();
  Status run_load();

  RowStore& rows_;
  const CommandView& command_;
  const Revision revision_;
  const Pins& pins_;
  const uint64_t append_id_;
  size_t appends_ = 0;
};

void Runner::drop_expiry(std::string_view key, const StoredValue& present) {
  if (!present.expires_at) return;
  rows_.erase(Space::kExpiry, expiry_row(present.expires_at, key), revision_);
}

void Runner::put(std::string_view key, std::string_view value, uint32_t ttl_seconds,
                 const Present* present) {
  if (present != nullptr && *present) drop_expiry(key, **present);
  put_until(key, value, expiry_after(command_.time, ttl_seconds));
}

void Runner::put_until(std::string_view key, std::string_view value, WallTime expires_at) {
  rows_.put(Space::kData, key, ValueHead(revision_, expires_at), value);
  if (!expires_at) return;
  rows_.put(Space::kExpiry, expiry_row(expires_at, key), ValueHead(revision_), {});
}

void Runner::erase(std::string_view key, const StoredValue& present, size_t value_bytes) {
  drop_expiry(key, present);
  rows_.count_erased(value_bytes);
  rows_.erase(Space::kData, key, revision_);
}

Status Runner::run(Outcome& outcome) {
  outcome.revision = revision_;
  switch (command_.kind) {
    case CommandKind::kPut:
    case CommandKind::kDelete:
      return run_write(outcome);
    case CommandKind::kDeleteRange:
      if (Span(command_.key, command_.end).is_empty()) return Status::ok();
      if (pins_.overlaps(command_.key, command_.end)) return run_piece_of_deletion(outcome);
      return rows_.erase_range(command_.key, command_.end, revision_);
    case CommandKind::kTransaction:
      return run_transaction(outcome);
    case CommandKind::kExpire:
      return run_expire();
    case CommandKind::kLoad:
      return run_load();
    case CommandKind::kReport:
      rows_.note(command_.report);
      return Status::ok();
    case CommandKind::kCheckpoint:
    case CommandKind::kClaim:  // Changes no rows; see claim().
    case CommandKind::kSplit:  // See apply_split().
    case CommandKind::kFreeze:
    case CommandKind::kAbsorb:
    case CommandKind::kCancelMerge:
    case CommandKind::kThaw:
    case CommandKind::kStep:
    case CommandKind::kStore:
    case CommandKind::kPin:
    case CommandKind::kFence:
      return Status::ok();
  }
  MR_UNREACHABLE("command kind");
}

Status Runner::run_write(Outcome& outcome) {
  const WriteOptions& options = command_.options;
  const bool put = command_.kind == CommandKind::kPut;
  if (put && options.condition.kind == Condition::Kind::kNone && options.ttl_seconds == 0) {
    this->put(command_.key, command_.value, 0, nullptr);
    return Status::ok();
  }
  const Result<Present> present = find(command_.key);
  if (!present) return present.status();
  if (!holds(options.condition, *present)) {
    outcome.code = ResultCode::kConditionFailed;
    outcome.revision = *present ? (*present)->revision : Revision();
  } else if (put) {
    this->put(command_.key, command_.value, options.ttl_seconds, &*present);
  } else if (*present) {
    erase(command_.key, **present, (*present)->value.size());
  } else {
    outcome.code = ResultCode::kNotFound;
  }
  return Status::ok();
}

/// Counts what the operations would read. This is done before anything is written, because a
/// command has all of its effects or none.
Status count_reads(const std::vector<Operation>& operations, TransactionReads& reads) {
  absl::flat_hash_map<std::string_view, size_t> written;  // Key -> size of its value.
  for (const Operation& operation : operations) {
    if (reads.is_too_large()) break;
    const bool is_get = operation.kind == Operation::Kind::kGet;
    size_t bytes = 0;
    if (const auto it = written.find(operation.key); it != written.end()) {
      bytes = it->second;
    } else if (!operation.is_blind()) {
      const Result<Present> present = reads.look_for(operation);
      if (!present) return present.status();
      bytes = reads.value_bytes(operation.key);
    }
    if (is_get) reads.count_answered(bytes);
    if (!is_get) written.insert_or_assign(operation.key, operation.value.size());
  }
  return Status::ok();
}

/// Computes the results of the adds before anything is written, because any of them may fail.
Status compute_adds(const std::vector<Operation>& operations, TransactionReads& reads,
                    Outcome& outcome) {
  if (std::ranges::count(operations, Operation::Kind::kAdd, &Operation::kind) == 0)
    return Status::ok();
  absl::flat_hash_map<std::string_view, std::optional<std::string_view>> written;
  for (size_t i = 0; i < operations.size(); ++i) {
    const Operation& operation = operations[i];
    if (operation.kind == Operation::Kind::kPut) written[operation.key] = operation.value;
    if (operation.kind == Operation::Kind::kDelete) written[operation.key].reset();
    if (operation.kind != Operation::Kind::kAdd) continue;
    const auto [counter, is_first_write] = written.try_emplace(operation.key);
    if (is_first_write) {
      const Result<Present> present = reads.look_for(operation);
      if (!present) return present.status();
      if (*present) counter->second = (*present)->value;
    }
    outcome.results[i] = add_to(counter->second, operation, outcome.revision);
    counter->second = outcome.results[i].value.view();
    if (deletes_counter(operation, outcome.results[i])) counter->second.reset();
  }
  return Status::ok();
}

Status Runner::run_transaction(Outcome& outcome) {
  const Transaction& transaction = command_.transaction;
  TransactionReads reads(rows_);
  const Result<bool> succeeded = reads.all_hold(transaction.compares);
  if (!succeeded) return succeeded.status();
  const std::vector<Operation>& branch = *succeeded ? transaction.then : transaction.otherwise;
  MR_RETURN_IF_ERROR(count_reads(branch, reads));
  if (reads.is_too_large()) {
    outcome.code = ResultCode::kTooLarge;
    return Status::ok();
  }
  outcome.succeeded = *succeeded;
  outcome.results.resize(branch.size());
  MR_RETURN_IF_ERROR(compute_adds(branch, reads, outcome));
  for (size_t i = 0; i < branch.size(); ++i) {
    if (!must_find_key(transaction, branch[i])) continue;
    const Result<Present> present = reads.look_for(branch[i]);
    if (!present) return present.status();
    if (!*present) outcome.results[i] = missing_key();
  }
  if (fail_at_first_failure(outcome)) return Status::ok();
  for (size_t i = 0; i < branch.size(); ++i) {
    MR_RETURN_IF_ERROR(run_operation(branch[i], reads, outcome.results[i]));
  }
  return Status::ok();
}

Status Runner::run_operation(const Operation& operation, TransactionReads& reads,
                             OperationResult& result) {
  result.kind = operation.kind;
  if (operation.is_blind()) {
    std::string_view key = operation.key;
    if (operation.kind == Operation::Kind::kAppend) {
      result.value = SharedBytes::copy_of(log_key(operation.lowest_key(), append_id_, appends_++));
      key = result.value.view();
    }
    put(key, operation.value, operation.ttl_seconds, nullptr);
    reads.forget(key);
    result.revision = revision_;
    return Status::ok();
  }
  const Result<Present> present = reads.look_for(operation);
  if (!present) return present.status();
  switch (operation.kind) {
    case Operation::Kind::kPut:
      if (operation.keeps_ttl && *present) {
        put_until(operation.key, operation.value, (*present)->expires_at);
      } else {
        put(operation.key, operation.value, operation.ttl_seconds, &*present);
      }
      reads.forget(operation.key);
      result.revision = revision_;
      break;
    case Operation::Kind::kDelete:
      result.found = present->has_value();
      if (!result.found) break;
      erase(operation.key, **present, reads.value_bytes(operation.key));
      reads.forget(operation.key);
      break;
    case Operation::Kind::kAdd:
      if (!deletes_counter(operation, result)) {
        put_until(
            operation.key, result.value.view(),
            *present ? (*present)->expires_at : expiry_after(command_.time, operation.ttl_seconds));
      } else if (*present) {
        erase(operation.key, **present, reads.value_bytes(operation.key));
      }
      reads.forget(operation.key);
      if (operation.hides_sum) result = hidden_sum(operation);
      break;
    case Operation::Kind::kGet:
      result = result_of_get(*present);
      break;
    case Operation::Kind::kAppend:
      MR_UNREACHABLE("an append is blind");
  }
  return Status::ok();
}

Status Runner::run_piece_of_deletion(Outcome& outcome) {
  const size_t keys_max = limit_of("keys per piece of a deletion", kErasedPieceKeysMax);
  std::vector<std::string> keys;
  size_t bytes = 0;
  const auto take = [&](std::string_view key, size_t stored_bytes) {
    if (keys.size() >= keys_max || bytes >= kErasedPieceBytesMax) {
      MR_COVERAGE("kv: a pinned span is deleted in pieces");
      outcome.results.push_back({.value = SharedBytes::copy_of(key)});
      return false;
    }
    bytes += keys.emplace_back(key).size() + stored_bytes;
    return true;
  };
  MR_RETURN_IF_ERROR(rows_.walk(command_.key, closed_end(command_.end), take));
  admission::Meter::count(keys.size() * admission::kRowCost + bytes);
  for (const std::string& key : keys) {
    if (rows_.is_piece_full()) {
      outcome.results = {{.value = SharedBytes::copy_of(key)}};
      break;
    }
    const Result<Present> present = find(key);
    if (!present) return present.status();
    if (*present) erase(key, **present, (*present)->value.size());
  }
  return Status::ok();
}

Status Runner::run_expire() {
  for (const ExpiringKey& expiring : command_.expiring) {
    if (rows_.is_piece_full()) {
      MR_COVERAGE("kv: pinned keys expire in pieces");
      break;  // The sweeper finds the other keys again.
    }
    const Result<Present> present = find(expiring.key);
    if (!present) return present.status();
    const bool expires = *present && (*present)->expires_at == expiring.at;
    // Not expired yet, by the clock of the leader that proposed this command.
    if (expires && expiring.at > command_.time) continue;
    if (expires) {
      erase(expiring.key, **present, (*present)->value.size());
    } else {
      MR_COVERAGE("kv: expiry of a key that has been written since");
      rows_.erase(Space::kExpiry, expiry_row(expiring.at, expiring.key), revision_);
    }
  }
  return Status::ok();
}

Status Runner::run_load() {
  // The rows of a store have no ETags, and must stay as its file has them.
  const bool is_rising = is_rising_load(command_.stamp) && command_.load.file == 0;
  for (const LoadedRow& row : command_.load.rows) {
    const Result<Present> present = find(row.key);
    if (!present) return present.status();
    const StoredValue loaded = *decode_stored(row.stored);
    // The piece comes a second time, or a client has written the key meanwhile. Revisions of
    // different histories do not say which value is newer. They are compared only for a load
    // without a stamp, because replicas of 0.2.0 apply such an entry in this way.
    if (*present && (command_.stamp || (*present)->revision >= loaded.revision)) continue;
    if (*present) drop_expiry(row.key, **present);
    const Revision etag = is_rising ? revision_ : loaded.revision;
    rows_.put(Space::kData, row.key, ValueHead(etag, loaded.expires_at), loaded.value);
    if (!loaded.expires_at) continue;
    rows_.put(Space::kExpiry, expiry_row(loaded.expires_at, row.key), ValueHead(etag), {});
  }
  // The revisions have jumped, and the keys may be older than those that watchers have heard of.
  rows_.forget_changes(revision_);
  return Status::ok();
}

}  // namespace

void note_recovery(LogIndex from, LogIndex to, RangeDescriptor& descriptor) {
  constexpr uint64_t kSkippedEntriesMin = uint64_t{1} << 31;
  if (to.value - from.value < kSkippedEntriesMin) return;
  descriptor.fences = descriptor.fences.broken();
  if (descriptor.pins.empty()) return;
  MR_COVERAGE("kv: a recovery drops pins");
  descriptor.pins = {};
  descriptor.marks = {};
}

Status not_owned_status(GroupId group) {
  return {StatusCode::kConflict,
          "the keys are not, or not all, those of range " + to_string(group)};
}

Status closed_status() { return {StatusCode::kUnavailable, "the replica is being removed"}; }

Status neighbour_missing(const MergeStep& step) {
  return {StatusCode::kInternal, "range " + to_string(step.left) + " cannot absorb range " +
                                     to_string(step.right) + ", which is not frozen on this node"};
}

bool fits(const SplitRange& split, const RangeDescriptor& descriptor) {
  return descriptor.kind == RangeDescriptor::Kind::kRange && descriptor.version == split.version &&
         descriptor.owns(split.key) && split.key != descriptor.start;
}

bool owns_all(const RangeDescriptor& descriptor, const Transaction& transaction) {
  const auto owns_compare = [&](const Compare& compare) {
    return compare.is_count() ? descriptor.owns(compare.key, compare.end)
                              : descriptor.owns(compare.key);
  };
  return std::ranges::all_of(transaction.compares, owns_compare) &&
         owns_each(descriptor, transaction.then) && owns_each(descriptor, transaction.otherwise);
}

WallTime expiry_after(WallTime now, uint32_t ttl_seconds) {
  return ttl_seconds > 0 ? now + ttl_seconds * kMsPerSecond : WallTime();
}

/// Executes a command with an idempotency key, unless that may have been done before.
Result<ApplyResult> Applier::apply_once(const KeyedRequest& request, RowStore& rows) {
  Result<std::optional<ApplyResult>> former = idempotency_.begin(request, rows);
  if (!former) return former.status();
  if (*former) return std::move(**former);
  Outcome outcome;
  MR_RETURN_IF_ERROR(
      Runner(rows, request.command, request.revision(), request.descriptor).run(outcome));
  ApplyResult result = encode_outcome(outcome, request.index);
  MR_RETURN_IF_ERROR(idempotency_.remember(request, std::move(outcome), rows));
  return result;
}

/// The command may be a retry of one that was executed before the range was split, or before its
/// keys were locked or fenced. It then gets its first response instead of a refusal.
Result<ApplyResult> Applier::refuse(ResultCode why, const Command& entry,
                                    const CommandView& command, const RangeDescriptor& descriptor,
                                    RowStore& rows) {
  const ApplyResult refusal =
      why == ResultCode::kWriteFenced
          ? encode_outcome(refusal_by_fence(fence_against(command, descriptor.fences)), entry.index)
          : ApplyResult{static_cast<uint64_t>(why), {}};
  if (command.options.token.empty() || !descriptor.owns(key_of(command))) return refusal;
  // Replicas of 0.2.0 may apply the same entry, and they refuse it.
  if (why == ResultCode::kLocked && !command.stamp) return refusal;
  const Result<std::optional<ApplyResult>> former =
      idempotency_.recall(keyed_request(entry, command, descriptor), rows);
  if (!former) return former.status();
  return former->value_or(refusal);
}

Result<ApplyResult> Applier::apply_step(const CommandView& command, RangeDescriptor& descriptor,
                                        LogIndex index, RowStore& rows) {
  if (descriptor.kind != RangeDescriptor::Kind::kRange) {
    return ApplyResult{static_cast<uint64_t>(ResultCode::kBadCommand), {}};
  }
  const Step& step = *command.step;
  if (!owns_step(descriptor, step)) {
    return ApplyResult{static_cast<uint64_t>(ResultCode::kNotInRange), {}};
  }
  if (descriptor.restore.run && descriptor.restore.closes(command)) {
    return ApplyResult{static_cast<uint64_t>(ResultCode::kRestoring), {}};
  }
  const Revision revision = descriptor.revision_at(index);
  StepRunner runner(rows, descriptor, step, revision);
  const bool decides = step.kind == Step::Kind::kDecide;
  const bool rejects = step.kind == Step::Kind::kReject;
  Result<bool> is_once = !step.token.empty();
  if (*is_once && step.kind == Step::Kind::kCommit) is_once = runner.is_pending(step.id);
  if (!is_once) return is_once.status();
  if (*is_once) {
    // The same row as for a transaction of one range, so that it does not matter where borders are.
    const KeyedRequest request{command, step.id.home, step.fingerprint, descriptor, index};
    Result<std::optional<ApplyResult>> former = idempotency_.begin(request, rows);
    if (!former) return former.status();
    if (former->has_value()) {
      if (rejects) return std::move(**former);
      const Result<Outcome> aborted = runner.abort();
      if (!aborted) return aborted.status();
      return std::move(**former);
    }
    if (decides) {
      Result<Outcome> decided = runner.run();
      if (!decided) return decided.status();
      ApplyResult result = encode_outcome(*decided, index);
      if (decided->code == ResultCode::kApplied || decided->code == ResultCode::kAddFailed) {
        MR_RETURN_IF_ERROR(idempotency_.remember(request, std::move(*decided), rows));
      }
      return result;
    }
    Outcome answer = *decode_outcome({0, SharedBytes::copy_of(step.answer)}, index);
    answer.revision = revision;
    if (operation_failure_of(answer)) answer.code = ResultCode::kAddFailed;
    ApplyResult rejection = rejects ? encode_outcome(answer, index) : ApplyResult();
    MR_RETURN_IF_ERROR(idempotency_.remember(request, std::move(answer), rows));
    if (rejects) return rejection;
  }
  const Result<Outcome> outcome = runner.run();
  if (!outcome) return outcome.status();
  return encode_outcome(*outcome, index);
}

Result<ApplyResult> Applier::apply_load(const CommandView& command, RangeDescriptor& descriptor,
                                        LogIndex index, RowStore& rows) {
  const Load& load = command.load;
  const bool jumps = descriptor.revision_at(index) <= load.floor;
  rise_above(load.floor, index, descriptor);
  Outcome outcome{.revision = descriptor.revision_at(index)};
  // This comes before the fence, because a merge can bring the fence of a later restore.
  if (is_seal(command) && descriptor.restore.run && descriptor.restore.run < load.floor) {
    descriptor.restore = {};
  }
  Result<bool> is_admitted = true;
  if (load.file != 0) {
    // A run begins with a piece without rows. Earlier rows were meant for a group that is gone.
    const bool is_stray = descriptor.restore.file == 0 && !load.rows.empty();
    is_admitted = !is_stray && bind_to_file(load.file, descriptor);
  } else if (command.stamp) {
    is_admitted = idempotency_.admit_load(command, descriptor, outcome.revision, rows);
  }
  if (!is_admitted) return is_admitted.status();
  if (!*is_admitted) {
    outcome.code = ResultCode::kEnded;
  } else if (jumps || !is_seal(command)) {  // A repeated seal must not end the new watches.
    close_keys(command, descriptor);
    MR_RETURN_IF_ERROR(Runner(rows, command, outcome.revision, descriptor).run(outcome));
  }
  return encode_outcome(outcome, index);
}

Result<ResultCode> Applier::merge(const Command& entry, const CommandView& command,
                                  RangeDescriptor& descriptor, RowStore& rows) {
  const LogIndex index = entry.index;
  if (command.kind != CommandKind::kAbsorb) {
    return apply_merge_step(command.kind, command.merge, index, descriptor);
  }
  if (!is_undecided(command.merge, descriptor)) return ResultCode::kStaleRange;
  const Result<RangeDescriptor> right = rows.take_rows(command.merge);
  if (!right) return right.status();
  absorb(*right, index, descriptor);
  MR_RETURN_IF_ERROR(join_idempotency_marks(descriptor, right->start, is_keeping_absorb(entry.data),
                                            descriptor.revision_at(index), rows));
  forget();
  return ResultCode::kApplied;
}

Result<ApplyResult> Applier::apply_one(const Command& command, CommandView& view,
                                       RangeDescriptor& descriptor, RowStore& rows) {
  const auto result_of = [](const Result<ResultCode>& code) -> Result<ApplyResult> {
    if (!code) return code.status();
    return ApplyResult{static_cast<uint64_t>(*code), {}};
  };
  if (is_merge_step(command.data)) return result_of(merge(command, view, descriptor, rows));
  // The rows of a frozen range may be its neighbour's by now, on some nodes.
  if (view.kind == CommandKind::kCheckpoint && !descriptor.frozen) checkpoint_ = command.index;
  if (view.kind == CommandKind::kStep) return apply_step(view, descriptor, command.index, rows);
  if (view.kind == CommandKind::kStore) return store_.apply(command, view, descriptor, rows);
  const Revision revision = descriptor.revision_at(command.index);
  if (view.kind == CommandKind::kPin) {
    const ResultCode code =
        run_pin_command(*decode_pin_command(command.data), revision, descriptor, rows);
    return encode_outcome({.code = code, .revision = revision}, command.index);
  }
  if (view.kind == CommandKind::kFence) {
    const Result<Outcome> outcome =
        run_fence_command(*decode_fence_command(command.data), revision, descriptor, rows);
    if (!outcome) return outcome.status();
    return encode_outcome(*outcome, command.index);
  }
  const Result<ResultCode> obstacle = obstacle_to(view, descriptor, rows);
  if (!obstacle) return obstacle.status();
  if (*obstacle != ResultCode::kApplied) return refuse(*obstacle, command, view, descriptor, rows);
  if (view.kind == CommandKind::kClaim) return result_of(claim(view, descriptor));
  MR_ASSERT_MSG(view.kind != CommandKind::kSplit, "a split is applied by apply_split()");
  if (view.kind == CommandKind::kLoad) return apply_load(view, descriptor, command.index, rows);
  if (view.kind == CommandKind::kPut && view.options == WriteOptions() && descriptor.base == 0) {
    // Most commands: nothing needs to be read and the answer has no data.
    rows.put(Space::kData, view.key, ValueHead(revision), view.value);
    return ApplyResult();
  }
  const admission::Cost before = admission::Meter::thread_total();
  Result<ApplyResult> result = ApplyResult();
  if (view.options.token.empty()) {
    Outcome outcome;
    MR_RETURN_IF_ERROR(Runner(rows, view, revision, descriptor).run(outcome));
    *result = encode_outcome(outcome, command.index);
  } else {
    result = apply_once(keyed_request(command, view, descriptor), rows);
  }
  if (result && view.kind == CommandKind::kDeleteRange) {
    const admission::Cost of_keys = admission::Meter::thread_total() - before;
    admission::CommandCosts::report(command.index, admission::kRowCost + of_keys);
  }
  return result;
}

Status Applier::apply(std::span<const Command> commands, RangeDescriptor& descriptor,
                      RowStore& rows, std::span<ApplyResult> results) {
  MR_ASSERT(commands.size() == results.size());
  std::optional<SavingRows> saving;  // Only a range with pins pays for it.
  CommandView view;
  for (size_t i = 0; i < commands.size(); ++i) {
    const Command& command = commands[i];
    const ResultCode code = decode_command(command.data, view);
    checkpoint_ = {};
    MR_ASSERT_MSG(code != ResultCode::kUnknownCommand, "applied without check()");
    if (code != ResultCode::kApplied) {
      results[i] = {static_cast<uint64_t>(code), {}};
      continue;
    }
    if (!saving && !descriptor.pins.empty()) saving.emplace(rows, descriptor);
    if (saving) saving->begin_entry(command.index, view.kind);
    Result<ApplyResult> result = apply_one(command, view, descriptor, saving ? *saving : rows);
    if (!result) return result.status();
    results[i] = std::move(*result);
    if (!saving) continue;
    MR_RETURN_IF_ERROR(saving->status());
    for (const Pin& pin : saving->dropped()) {
      if (pins_ != nullptr) pins_->on_dropped(group_, pin);
    }
  }
  return Status::ok();
}

}  // namespace multiraft::kv

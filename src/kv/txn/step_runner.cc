// Every replica runs these steps in the order of the log, so an assertion here may only check what
// this code has established itself. A step that is late, repeated or unexpected gets a result code.

#include "kv/txn/step_runner.h"

#include <algorithm>
#include <memory>
#include <utility>

#include "base/assert.h"
#include "base/coverage.h"
#include "kv/append.h"
#include "kv/counter.h"
#include "kv/row_keys.h"
#include "kv/txn/dry_run.h"
#include "kv/txn/lock_conflicts.h"

namespace multiraft::kv {

bool owns_step(const RangeDescriptor& descriptor, const Step& step) {
  // A finish needs its whole span. Otherwise a range that has split would confirm it while some of
  // its locks are in the other half, and the record would be removed too early.
  if (step.kind == Step::Kind::kFinish) {
    const TxnPart& part = step.decision.parts.front();
    return descriptor.owns(part.start, part.end);
  }
  const auto owns_home = [&](const TxnId& id) { return descriptor.owns(id.home); };
  return descriptor.owns(step.key()) && owns_all(descriptor, step.part) &&
         std::ranges::all_of(step.more_ids, owns_home);
}

void divide_span_locks(std::string_view key, RowStore& rows) {
  std::vector<std::pair<std::string, SpanLock>> divided;
  rows.transactions()->inspect([&](const TxnRows& all) {
    for (const auto& [start, span] : all.spans) {
      if (start < key && key < span.end) divided.emplace_back(start, span);
    }
  });
  for (auto& [start, span] : divided) {
    MR_COVERAGE("kv: a split divides a span lock");
    const ValueHead head(span.revision);
    rows.put(Space::kTransactions, span_row_key(key, span.mode, span.revision), head,
             encode_span_row(span));
    span.end = key;
    rows.put(Space::kTransactions, span_row_key(start, span.mode, span.revision), head,
             encode_span_row(span));
  }
}

size_t effect_bytes(const TxnTable& table, const Step& step) {
  const Transaction& part = step.part;
  // The row of each lock repeats the home key.
  size_t bytes =
      (part.compares.size() + part.then.size() + part.otherwise.size()) * step.id.home.size();
  for (const TxnPart& finished : step.decision.parts) {
    bytes += table.stored_bytes(step.id, finished.start, finished.end);
  }
  return bytes;
}

std::vector<std::string> finished_keys(const TxnTable& table, const Pins& pins, const Step& step) {
  std::vector<std::string> keys;
  if (pins.empty() && !table.has_had_adds()) return keys;
  for (const TxnPart& part : step.decision.parts) {
    for (auto& [key, lock] : table.locks_of(step.id, part.start, part.end)) {
      if (lock.mode == LockMode::kAdd || (lock.changes && pins.contains(key))) {
        keys.push_back(std::move(key));
      }
    }
  }
  return keys;
}

Result<Outcome> StepRunner::run() {
  MR_ASSERT(descriptor_.kind == RangeDescriptor::Kind::kRange);
  switch (step_.kind) {
    case Step::Kind::kBegin:
    case Step::Kind::kLock:
      return lock();
    case Step::Kind::kCommit:
      return commit();
    case Step::Kind::kAbort:
      return abort();
    case Step::Kind::kFinish:
      MR_RETURN_IF_ERROR(finish(step_.decision.parts.front(), step_.decision.succeeded));
      return answer(ResultCode::kApplied);
    case Step::Kind::kForget:
      MR_RETURN_IF_ERROR(forget(step_.id));
      for (const TxnId& id : step_.more_ids) MR_RETURN_IF_ERROR(forget(id));
      return answer(ResultCode::kApplied);
    case Step::Kind::kDecide:
      return decide();
    case Step::Kind::kReject:
      return answer(ResultCode::kApplied);  // It only leaves its response.
    case Step::Kind::kCut:
      return cut();
    case Step::Kind::kUncut:
      return uncut();
  }
  MR_UNREACHABLE("step kind");
}

// -- Locks.

Result<Outcome> StepRunner::lock() {
  // A backup is waiting for this range to have no locks, so no new ones are granted.
  if (standing_fence()) return answer(ResultCode::kFenced);
  if (const uint64_t fence = descriptor_.fences.blocking_locks(step_.part)) {
    return refusal_by_fence(fence);
  }
  const bool begins = step_.kind == Step::Kind::kBegin;
  // The revision of the begin entry becomes part of the id. The revisions of the home key only
  // grow, so no id is used twice, and a record that was removed can never come back.
  const Holder holder{begins ? TxnId{step_.id.home, revision_} : step_.id, step_.coordinator,
                      step_.time};
  const std::vector<Claim> claims = claims_of(step_.part);
  // A step locks all of its keys or none. A retry of a step that was applied therefore finds all
  // keys locked for this transaction by one earlier entry.
  const std::optional<Lock> first =
      claims.empty() ? std::nullopt : table_.lock_of(claims.front().start, &holder.id);
  const auto is_own = [&](const Claim& claim) {
    const std::optional<Lock> held = table_.lock_of(claim.start, &holder.id);
    return held && held->revision == first->revision;
  };
  if (first ? !std::ranges::all_of(claims, is_own)
            : is_any_locked(table_, step_.part, step_.shares)) {
    return answer(ResultCode::kLocked);
  }
  const Result<std::vector<Claim>> keys = choose_modes(first ? &holder.id : nullptr);
  if (!keys) return keys.status();
  // An add without room has become exclusive.
  const auto meets_adds = [&](const Claim& key) {
    return key.mode == LockMode::kWrite && table_.is_locked(key);
  };
  if (!first && step_.shares && table_.has_had_adds() && std::ranges::any_of(*keys, meets_adds)) {
    return answer(ResultCode::kLocked);
  }
  // A retry that no fence has stopped gets the same response as the original, including its
  // revision: nothing that it returns can have changed under its locks. It writes nothing.
  DryRun dry_run(rows_, step_, first ? first->revision : revision_);
  Result<Outcome> outcome = dry_run.run_for_lock(*keys);
  if (outcome && outcome->code == ResultCode::kApplied && !first) {
    write_locks(holder, *keys, dry_run);
  }
  return outcome;
}

Result<std::vector<Claim>> StepRunner::choose_modes(const TxnId* own) {
  std::vector<Claim> keys = key_claims_of(step_.part);
  for (Claim& key : keys) {
    if (!step_.shares) key.mode = LockMode::kWrite;
    if (key.mode != LockMode::kAdd) continue;
    if (own != nullptr) {
      key.mode = table_.lock_of(key.start, own).value_or(Lock()).mode;
      continue;
    }
    // A shared add must not fail after the commit. An exclusive one finds out now.
    const Result<bool> has_room = has_room_for_adds(rows_, step_.part, key.start);
    if (!has_room) return has_room.status();
    if (!*has_room) key.mode = LockMode::kWrite;
  }
  return keys;
}

void StepRunner::write_locks(const Holder& holder, const std::vector<Claim>& keys,
                             DryRun& dry_run) {
  TxnRows added;
  SpanCover spanned;
  const auto shared_holder = std::make_shared<const Holder>(holder);
  for (const Claim& claim : dry_run.spans_to_lock()) {
    SpanLock span{shared_holder, revision_, std::string(claim.span_end),
                  step_.shares ? LockMode::kRead : LockMode::kWrite};
    rows_.put(Space::kTransactions, span_row_key(claim.start, span.mode, revision_),
              ValueHead(revision_), encode_span_row(span));
    added.spans.emplace(claim.start, std::move(span));
    spanned.add(claim.start, claim.span_end);
  }
  for (const Claim& key : keys) {
    // The lock stores the effects of both branches, so any node can finish the transaction without
    // its coordinator. Keys that are only read are locked too, which keeps the comparisons and the
    // results true until the commit.
    const LockRow row{holder, dry_run.effects()[key.start]};
    if (!row.changes() && spanned.contains(key.start)) continue;
    rows_.put(Space::kTransactions, lock_row_key(key.start, key.mode, revision_),
              ValueHead(revision_), encode_lock_row(row));
    Lock lock = row.in_memory(shared_holder, revision_, key.mode);
    lock.counts_holder = added.locks.empty();
    added.locks.emplace(key.start, std::move(lock));
  }
  if (step_.kind == Step::Kind::kBegin) {
    rows_.put(Space::kTransactions, record_row_key(holder.id), ValueHead(revision_),
              encode_record_row({holder}));
    added.records.emplace(holder.id, holder);
  }
  table_.add(std::move(added));
}

Status StepRunner::finish(const TxnPart& part, bool succeeded) {
  for (const auto& [key, lock] : table_.locks_of(step_.id, part.start, part.end)) {
    // The decision names the revision of the locks that the coordinator has seen. A lock with
    // another revision comes from a late copy of the lock step, and its effect must not be written
    // a second time. An abort passes revision 0, which no lock has.
    if (lock.revision == part.revision && lock.mode != LockMode::kRead) {
      MR_RETURN_IF_ERROR(take_effect(key, lock, succeeded));
    }
    rows_.erase(Space::kTransactions, lock_row_key(key, lock.mode, lock.revision), revision_);
    table_.remove_lock(key, lock.revision);
  }
  // A span lock may reach beyond the part. The transaction is decided, so all of it can go.
  for (const auto& [start, span] : table_.spans_of(step_.id, part.start, part.end)) {
    rows_.erase(Space::kTransactions, span_row_key(start, span.mode, span.revision), revision_);
    table_.remove_span(start, span.revision);
  }
  return Status::ok();
}

Status StepRunner::take_effect(const std::string& key, const Lock& lock, bool succeeded) {
  const Result<std::string_view> found =
      rows_.find(Space::kTransactions, lock_row_key(key, lock.mode, lock.revision));
  if (!found) return found.status();
  const std::string bytes(*found);  // The view ends with the next write.
  const std::optional<StoredValue> stored = decode_stored(bytes);
  const std::optional<LockRow> row = stored ? decode_lock_row(stored->value) : std::nullopt;
  if (!row) return damaged_txn_row();
  rows_.count_erased(bytes.size());
  const Effect& effect = row->effects[succeeded ? 0 : 1];
  if (effect.kind == Effect::Kind::kAdd) return add_to_counter(key, effect);
  // The value gets the revision of its lock, because that is the revision that the client
  // received. Watchers may be past that revision, so they get the change at this entry.
  write_effect(key, effect, stored->revision);
  return Status::ok();
}

/// Shared adds finish in any order, so the sum gets the revision of this entry.
Status StepRunner::add_to_counter(std::string_view key, const Effect& add) {
  MR_COVERAGE("kv: a shared add is finished");
  const Result<std::optional<StoredValue>> present = present_of(rows_.find(Space::kData, key));
  if (!present) return present.status();
  // The bounds have limited the other adds, and need no further check.
  const Operation operation{
      .kind = Operation::Kind::kAdd,
      .key = key,
      .by = parse_counter(add.value).value_or(0),
      .rule = {.deletes_at_zero = add.rule.deletes_at_zero, .is_max = add.rule.is_max}};
  const OperationResult sum =
      add_to(*present ? std::optional((*present)->value) : std::nullopt, operation, revision_);
  // The lock was granted only because this cannot happen.
  if (is_failure(sum)) return damaged_txn_row();
  const WallTime expires_at = *present ? (*present)->expires_at : add.expires_at;
  if (!deletes_counter(operation, sum)) {
    write_effect(key, {Effect::Kind::kPut, expires_at, sum.value.view()}, revision_);
  } else if (*present) {
    write_effect(key, {Effect::Kind::kDelete, expires_at}, revision_);
  }
  return Status::ok();
}

void StepRunner::write_effect(std::string_view key, const Effect& effect, Revision written) {
  if (effect.kind == Effect::Kind::kPut) {
    rows_.put(Space::kData, key, ValueHead(written, effect.expires_at), effect.value);
    rows_.report_at(revision_);
    if (effect.expires_at) {
      rows_.put(Space::kExpiry, expiry_row(effect.expires_at, key), ValueHead(written), {});
    }
  } else if (effect.kind == Effect::Kind::kDelete) {
    if (effect.expires_at) {
      rows_.erase(Space::kExpiry, expiry_row(effect.expires_at, key), revision_);
    }
    rows_.erase(Space::kData, key, revision_);
  }
}

// -- Records.

Result<std::optional<RecordRow>> StepRunner::find_record(const TxnId& id, Revision& revision) {
  if (!table_.has_record(id)) return std::optional<RecordRow>();
  const Result<std::string_view> found = rows_.find(Space::kTransactions, record_row_key(id));
  if (!found) return found.status();
  const std::optional<StoredValue> stored = decode_stored(*found);
  std::optional<RecordRow> record = stored ? decode_record_row(stored->value) : std::nullopt;
  if (!record) return damaged_txn_row();
  revision = stored->revision;
  return record;
}

void StepRunner::remove_record(const TxnId& id) {
  rows_.erase(Space::kTransactions, record_row_key(id), revision_);
  table_.remove_record(id);
}

Result<bool> StepRunner::is_pending(const TxnId& id) {
  Revision written;
  const Result<std::optional<RecordRow>> record = find_record(id, written);
  if (!record) return record.status();
  return *record && !(*record)->decision;
}

/// A transaction with a ticket has no record before it commits, so the absence of one does not keep
/// a late kDecide from committing. The floor does.
void StepRunner::void_ticket(const TxnId& id) {
  descriptor_.ticket_floor = std::max(descriptor_.ticket_floor, id.ticket());
}

/// The transaction takes effect at the entry that turns its record from pending to committed.
///
/// The coordinator sends this step only after all keys were locked. Locks are dropped without their
/// effects only after the record is gone, so a pending record proves that all of them are still
/// held. A commit and an abort are ordered by the log of the home range, and the first one wins.
Result<Outcome> StepRunner::commit() {
  Outcome outcome = answer(ResultCode::kApplied);
  Result<std::optional<RecordRow>> found = find_record(step_.id, outcome.revision);
  if (!found) return found.status();
  // The transaction was aborted, or it was committed, finished and forgotten. In the first case its
  // locks may be gone, and in the second it would be applied twice, so it must not commit.
  if (!*found) return answer(ResultCode::kEnded);
  RecordRow& record = **found;
  // A retry finds the decision, changes nothing, and returns the revision of the first commit.
  if (!record.decision) {
    outcome.revision = revision_;
    record.decision = Decision{step_.decision.succeeded};
    for (const TxnPart& part : step_.decision.parts) {
      // Parts in this range are finished in the same entry, which saves a step. The others are
      // stored in the record, so that a sweeper can finish them if the coordinator fails.
      if (descriptor_.owns(part.start, part.end)) {
        MR_RETURN_IF_ERROR(finish(part, step_.decision.succeeded));
      } else {
        record.decision->parts.push_back(part);
      }
    }
    rows_.put(Space::kTransactions, record_row_key(step_.id), ValueHead(revision_),
              encode_record_row(record));
  }
  attach(*record.decision, outcome);
  return outcome;
}

/// The coordinator sends this step only after all other parts were locked. Those locks are dropped
/// without their effects only after the ticket is void, so a valid ticket proves that they are
/// held.
Result<Outcome> StepRunner::decide() {
  if (step_.id.ticket() <= descriptor_.ticket_floor || table_.has_record(step_.id)) {
    return Outcome{.code = ResultCode::kEnded, .revision = Revision(descriptor_.ticket_floor)};
  }
  DryRun dry_run(rows_, step_, revision_);
  // A backup may have its view of this range already, and not yet those of the other ranges.
  Result<Outcome> outcome = answer(ResultCode::kFenced);
  if (const uint64_t fence = descriptor_.fences.blocking(step_.part)) {
    outcome = refusal_by_fence(fence);
  } else if (!standing_fence()) {
    const Result<bool> is_locked = meets_lock(rows_, step_.part);
    if (!is_locked) return is_locked.status();
    const Result<ResultCode> obstacle =
        *is_locked ? Result<ResultCode>(ResultCode::kLocked)
                   : take_append_id(step_.part, step_.time, descriptor_, rows_);
    if (!obstacle) return obstacle.status();
    outcome = *obstacle == ResultCode::kApplied ? dry_run.run_for_decision(descriptor_.last_append)
                                                : Result<Outcome>(answer(*obstacle));
  }
  if (!outcome) return outcome;
  if (outcome->code != ResultCode::kApplied) {
    void_ticket(step_.id);
    return outcome;
  }
  for (const auto& [key, effects] : dry_run.effects()) {
    write_effect(key, effects[outcome->succeeded ? 0 : 1], revision_);
  }
  const RecordRow record{{step_.id, step_.coordinator, step_.time},
                         Decision{outcome->succeeded, step_.decision.parts}};
  rows_.put(Space::kTransactions, record_row_key(step_.id), ValueHead(revision_),
            encode_record_row(record));
  TxnRows added;
  added.records.emplace(step_.id, record.holder);
  table_.add(std::move(added));
  return outcome;
}

Result<Outcome> StepRunner::abort() {
  Outcome outcome = answer(ResultCode::kApplied);
  Revision written;
  const Result<std::optional<RecordRow>> record = find_record(step_.id, written);
  if (!record) return record.status();
  // A commit is final. The sender gets the decision, and completes the transaction instead.
  if (*record && (*record)->decision) {
    attach(*(*record)->decision, outcome);
    return outcome;
  }
  // The record is pending and is removed below, or it is gone already. Either way no commit can
  // follow, and a committed transaction is forgotten only after all of its parts are finished. So
  // no lock that is left has an effect to write.
  MR_RETURN_IF_ERROR(finish({descriptor_.start, descriptor_.end}, false));
  void_ticket(step_.id);
  if (!*record) return answer(ResultCode::kEnded);
  remove_record(step_.id);
  return outcome;
}

Status StepRunner::forget(const TxnId& id) {
  const Result<bool> pending = id.has_ticket() ? Result<bool>(false) : is_pending(id);
  if (!pending) return pending.status();
  // The sender has seen every part confirm its finish. Only an abort may remove a pending record.
  if (!*pending && table_.has_record(id)) remove_record(id);
  void_ticket(id);
  return Status::ok();
}

// -- Fences.

std::optional<Fence> StepRunner::standing_fence() const {
  const std::optional<Fence> fence = table_.fence_at(descriptor_.start);
  // A split or a merge changes the version, which ends the fence without a write.
  return fence && fence->version == descriptor_.version ? fence : std::nullopt;
}

Outcome StepRunner::cut() {
  const std::string& start = descriptor_.start;
  if (const uint64_t fence = descriptor_.fences.blocking_read(start, descriptor_.end)) {
    return refusal_by_fence(fence);
  }
  // The fence is set even if there are locks. It keeps new ones out while these are finished, so
  // that a busy range cannot starve the backup. A retry keeps the fence and its revision.
  if (!standing_fence()) {
    if (table_.fence_at(start)) table_.remove_fence(start);
    rows_.put(Space::kTransactions, fence_row_key(start), ValueHead(revision_),
              encode_fence_row(descriptor_.version));
    TxnRows added;
    added.fences[start] = {revision_, descriptor_.version};
    table_.add(std::move(added));
  }
  if (table_.first_lock(start, descriptor_.end)) return answer(ResultCode::kLocked);
  const std::optional<Fence> fence = standing_fence();
  MR_ASSERT(fence.has_value());
  return {.revision = fence->revision};
}

Outcome StepRunner::uncut() {
  const std::string& start = step_.id.home;
  const std::optional<Fence> fence = table_.fence_at(start);
  // The revision identifies the fence, so a late copy of this step cannot lift a newer one.
  if (!fence || fence->revision != step_.id.begun) return answer(ResultCode::kEnded);
  // The backup is consistent only if the fence has kept locks out until now. A fence that a split
  // or a merge has ended is removed too, but the sender is asked to restart.
  const bool has_stood = start == descriptor_.start && standing_fence();
  rows_.erase(Space::kTransactions, fence_row_key(start), revision_);
  table_.remove_fence(start);
  return answer(has_stood ? ResultCode::kApplied : ResultCode::kEnded);
}

}  // namespace multiraft::kv

#include "kv/txn/step_runner.h"

#include <algorithm>
#include <map>
#include <utility>

#include "base/assert.h"
#include "kv/row_keys.h"

namespace multiraft::kv {
namespace {

/// Finds out what the branches of a part would do and answer, without writing anything.
class DryRun {
 public:
  DryRun(RowStore& rows, const Step& step, Revision revision)
      : step_(step),
        reads_([&rows](std::string_view key) { return rows.find(Space::kData, key); },
               damaged_txn_row),
        outcome_{.revision = revision} {}

  Result<Outcome> run() {
    const Result<bool> succeeded = reads_.all_hold(step_.part.compares);
    if (!succeeded) return succeeded.status();
    outcome_.succeeded = *succeeded;
    MR_RETURN_IF_ERROR(run_branch(step_.part.then, 0));
    MR_RETURN_IF_ERROR(run_branch(step_.part.otherwise, 1));
    if (!reads_.is_too_large()) return std::move(outcome_);
    return Outcome{.code = ResultCode::kTooLarge, .revision = outcome_.revision};
  }

  std::array<Effect, 2> effects_on(std::string_view key) { return effects_[key]; }

 private:
  Status run_branch(const std::vector<Operation>& operations, size_t branch) {
    for (const Operation& operation : operations) {
      if (reads_.is_too_large()) break;
      Effect& effect = effects_[operation.key][branch];
      if (operation.kind == Operation::Kind::kPut) {
        const uint64_t ttl_ms = uint64_t{1'000} * operation.ttl_seconds;
        effect = {Effect::Kind::kPut, ttl_ms > 0 ? step_.time + ttl_ms : WallTime(),
                  operation.value};
        outcome_.results.push_back({.kind = operation.kind, .revision = outcome_.revision});
        continue;
      }
      const Result<std::optional<StoredValue>> before = reads_.look(operation.key);
      if (!before) return before.status();
      std::optional<StoredValue> now = *before;
      if (effect.kind == Effect::Kind::kDelete) now.reset();
      if (effect.kind == Effect::Kind::kPut) {
        now = StoredValue{outcome_.revision, effect.expires_at, effect.value};
      }
      if (operation.kind == Operation::Kind::kGet) {
        if (now) reads_.count_answered(now->value.size());
        outcome_.results.push_back(result_of_get(now));
        continue;
      }
      outcome_.results.push_back({.kind = operation.kind, .found = now.has_value()});
      effect = *before ? Effect{Effect::Kind::kDelete, (*before)->expires_at} : Effect();
    }
    return Status::ok();
  }

  const Step& step_;
  TransactionReads reads_;
  Outcome outcome_;
  std::map<std::string_view, std::array<Effect, 2>> effects_;
};

}  // namespace

bool owns_step(const RangeDescriptor& descriptor, const Step& step) {
  if (step.kind == Step::Kind::kFinish) {
    const TxnPart& part = step.decision.parts.front();
    return descriptor.owns(part.start, part.end);
  }
  return descriptor.owns(step.key()) && owns_all(descriptor, step.part);
}

bool meets_lock(const TxnTable& table, CommandView& command) {
  const auto is_locked = [&](const auto& item) { return table.lock_of(item.key).has_value(); };
  const auto has_locked = [&](const auto& items) {
    return std::any_of(items.begin(), items.end(), is_locked);
  };
  if (command.kind == CommandKind::kPut || command.kind == CommandKind::kDelete) {
    return is_locked(command);
  }
  if (command.kind == CommandKind::kDeleteRange) {
    return table.first_lock(command.key, command.end).has_value();
  }
  if (command.kind == CommandKind::kTransaction) {
    const Transaction& all = command.transaction;
    return has_locked(all.compares) || has_locked(all.then) || has_locked(all.otherwise);
  }
  if (command.kind == CommandKind::kExpire) std::erase_if(command.expiring, is_locked);
  return command.kind == CommandKind::kLoad && has_locked(command.load.rows);
}

Result<Outcome> StepRunner::run() {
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
      return forget();
    case Step::Kind::kCut:
      return cut();
    case Step::Kind::kUncut:
      return uncut();
  }
  MR_UNREACHABLE("step kind");
}

// -- Locks.

Result<Outcome> StepRunner::lock() {
  if (standing_fence()) return answer(ResultCode::kFenced);
  const bool begins = step_.kind == Step::Kind::kBegin;
  const Holder holder{
      {step_.id.home, begins ? revision_ : step_.id.begun}, step_.coordinator, step_.time};
  const std::vector<std::string_view> keys = keys_of(step_.part);
  // A repetition finds all of its keys locked by one earlier entry.
  const std::optional<Lock> first = keys.empty() ? std::nullopt : table_.lock_of(keys.front());
  for (const std::string_view key : keys) {
    const std::optional<Lock> held = table_.lock_of(key);
    const bool is_own =
        held && first && held->holder.id == holder.id && held->revision == first->revision;
    if ((held || first) && !is_own) return answer(ResultCode::kLocked);
  }
  DryRun dry_run(rows_, step_, first ? first->revision : revision_);
  Result<Outcome> outcome = dry_run.run();
  if (!outcome || outcome->code != ResultCode::kApplied || first) return outcome;
  TxnRows added;
  for (const std::string_view key : keys) {
    const LockRow row{holder, dry_run.effects_on(key)};
    rows_.put(Space::kTransactions, lock_row_key(key), ValueHead(revision_), encode_lock_row(row));
    added.locks.emplace(key, Lock{holder, revision_, row.changes()});
  }
  if (begins) {
    rows_.put(Space::kTransactions, record_row_key(holder.id), ValueHead(revision_),
              encode_record_row({holder}));
    added.records.emplace(holder.id, holder);
  }
  table_.add(std::move(added));
  return outcome;
}

Status StepRunner::finish(const TxnPart& part, bool succeeded) {
  for (const auto& [key, revision] : table_.locks_of(step_.id, part.start, part.end)) {
    // A lock of another revision comes from a late copy, and must not write a second time.
    if (revision == part.revision) MR_RETURN_IF_ERROR(take_effect(key, succeeded));
    rows_.erase(Space::kTransactions, lock_row_key(key), revision_);
    table_.remove_lock(key);
  }
  return Status::ok();
}

Status StepRunner::take_effect(const std::string& key, bool succeeded) {
  const Result<std::string_view> found = rows_.find(Space::kTransactions, lock_row_key(key));
  if (!found) return found.status();
  const std::string bytes(*found);  // The view ends with the next write.
  const std::optional<StoredValue> stored = decode_stored(bytes);
  const std::optional<LockRow> row = stored ? decode_lock_row(stored->value) : std::nullopt;
  if (!row) return damaged_txn_row();
  rows_.count_erased(bytes.size());
  const Effect& effect = row->effects[succeeded ? 0 : 1];
  if (effect.kind == Effect::Kind::kPut) {
    rows_.put(Space::kData, key, ValueHead(stored->revision, effect.expires_at), effect.value);
    rows_.report_at(revision_);
    if (effect.expires_at) {
      rows_.put(Space::kExpiry, expiry_row(effect.expires_at, key), ValueHead(stored->revision),
                {});
    }
  } else if (effect.kind == Effect::Kind::kDelete) {
    if (effect.expires_at) {
      rows_.erase(Space::kExpiry, expiry_row(effect.expires_at, key), revision_);
    }
    rows_.erase(Space::kData, key, revision_);
  }
  return Status::ok();
}

// -- Records.

Result<std::optional<RecordRow>> StepRunner::find_record(Revision& revision) {
  if (!table_.has_record(step_.id)) return std::optional<RecordRow>();
  const Result<std::string_view> found = rows_.find(Space::kTransactions, record_row_key(step_.id));
  if (!found) return found.status();
  const std::optional<StoredValue> stored = decode_stored(*found);
  std::optional<RecordRow> record = stored ? decode_record_row(stored->value) : std::nullopt;
  if (!record) return damaged_txn_row();
  revision = stored->revision;
  return record;
}

void StepRunner::remove_record() {
  rows_.erase(Space::kTransactions, record_row_key(step_.id), revision_);
  table_.remove_record(step_.id);
}

Result<bool> StepRunner::is_pending() {
  Revision written;
  const Result<std::optional<RecordRow>> record = find_record(written);
  if (!record) return record.status();
  return *record && !(*record)->decision;
}

Result<Outcome> StepRunner::commit() {
  Outcome outcome = answer(ResultCode::kApplied);
  Result<std::optional<RecordRow>> found = find_record(outcome.revision);
  if (!found) return found.status();
  if (!*found) return answer(ResultCode::kEnded);
  RecordRow& record = **found;
  if (!record.decision) {
    outcome.revision = revision_;
    record.decision = Decision{step_.decision.succeeded};
    for (const TxnPart& part : step_.decision.parts) {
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

Result<Outcome> StepRunner::abort() {
  Outcome outcome = answer(ResultCode::kApplied);
  Revision written;
  const Result<std::optional<RecordRow>> record = find_record(written);
  if (!record) return record.status();
  if (*record && (*record)->decision) {
    attach(*(*record)->decision, outcome);
    return outcome;
  }
  MR_RETURN_IF_ERROR(finish({descriptor_.start, descriptor_.end}, false));
  if (!*record) return answer(ResultCode::kEnded);
  remove_record();
  return outcome;
}

Result<Outcome> StepRunner::forget() {
  const Result<bool> pending = is_pending();
  if (!pending) return pending.status();
  if (!*pending && table_.has_record(step_.id)) remove_record();
  return answer(ResultCode::kApplied);
}

// -- Fences.

std::optional<Fence> StepRunner::standing_fence() const {
  const std::optional<Fence> fence = table_.fence_at(descriptor_.start);
  return fence && fence->version == descriptor_.version ? fence : std::nullopt;
}

Outcome StepRunner::cut() {
  const std::string& start = descriptor_.start;
  if (!standing_fence()) {
    if (table_.fence_at(start)) table_.remove_fence(start);
    rows_.put(Space::kTransactions, fence_row_key(start), ValueHead(revision_),
              encode_fence_row(descriptor_.version));
    TxnRows added;
    added.fences[start] = {revision_, descriptor_.version};
    table_.add(std::move(added));
  }
  if (table_.first_lock(start, descriptor_.end)) return answer(ResultCode::kLocked);
  Outcome outcome{.revision = standing_fence()->revision};
  attach(RangeCut{start, descriptor_.end}, outcome);
  return outcome;
}

Outcome StepRunner::uncut() {
  const std::string& start = step_.id.home;
  const std::optional<Fence> fence = table_.fence_at(start);
  if (!fence || fence->revision != step_.id.begun) return answer(ResultCode::kEnded);
  const bool has_stood = start == descriptor_.start && standing_fence();
  rows_.erase(Space::kTransactions, fence_row_key(start), revision_);
  table_.remove_fence(start);
  return answer(has_stood ? ResultCode::kApplied : ResultCode::kEnded);
}

}  // namespace multiraft::kv

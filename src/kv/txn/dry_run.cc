#include "kv/txn/dry_run.h"

#include <utility>

#include "kv/append.h"
#include "kv/applier.h"
#include "kv/counter.h"
#include "kv/txn/shared_refusal.h"

namespace multiraft::kv {

Result<Outcome> DryRun::run_for_lock(const std::vector<Claim>& claims) {
  for (const Claim& key : claims) {
    if (key.mode == LockMode::kAdd) shared_counters_.insert(key.start);
  }
  outcome_.succeeded = true;
  for (const Compare& compare : step_.part.compares) {
    if (compare.is_count() || !outcome_.succeeded || reads_.is_too_large()) continue;
    const Result<bool> holds = reads_.holds(compare);
    if (!holds) return holds.status();
    outcome_.succeeded = *holds;
  }
  for (const Operation& each : step_.part.then) MR_RETURN_IF_ERROR(run_operation(each, 0));
  for (const Operation& each : step_.part.otherwise) MR_RETURN_IF_ERROR(run_operation(each, 1));
  for (const Compare& compare : step_.part.compares) {
    if (!compare.is_count() || reads_.is_too_large()) continue;
    std::string surplus;
    const Result<uint32_t> keys = reads_.count(compare, &surplus);
    if (!keys) return keys.status();
    counts_.compares.push_back(compare);
    if (!surplus.empty()) counts_.compares.back().end = ends_.emplace_back(key_after(surplus));
    outcome_.results.push_back({.revision = Revision(*keys)});
  }
  return take_outcome();
}

Result<Outcome> DryRun::run_for_decision(uint64_t append_id) {
  if (step_.decision.succeeded) {
    const Result<bool> succeeded = reads_.all_hold(step_.part.compares);
    if (!succeeded) return succeeded.status();
    outcome_.succeeded = *succeeded;
  }
  const size_t branch = outcome_.succeeded ? 0 : 1;
  auto own = (outcome_.succeeded ? step_.part.then : step_.part.otherwise).begin();
  // The decoder of the step has checked that the operations and these results fill the places.
  Outcome others = *decode_outcome({0, SharedBytes::copy_of(step_.answer)}, {});
  auto other = others.results.begin();
  for (const char place : step_.places) {
    if (place == Step::kAtHome[branch] && own->kind == Operation::Kind::kAppend) {
      append(*own++, branch, append_id);
    } else if (place == Step::kAtHome[branch]) {
      MR_RETURN_IF_ERROR(run_operation(*own++, branch));
    } else if (place == Step::kElsewhere[branch]) {
      reads_.count_answered(outcome_.results.emplace_back(std::move(*other++)).value.size());
    } else if (place == Step::kElsewhere[1 - branch]) {
      ++other;
    }
  }
  fail_at_first_failure(outcome_);
  return take_outcome();
}

Outcome DryRun::take_outcome() {
  if (!reads_.is_too_large()) return std::move(outcome_);
  return {.code = ResultCode::kTooLarge, .revision = outcome_.revision};
}

Status DryRun::run_operation(const Operation& operation, size_t branch) {
  if (reads_.is_too_large()) return Status::ok();
  Effect& effect = effects_[operation.key][branch];
  if (shared_counters_.contains(operation.key)) return add_later(operation, effect);
  const bool is_put = operation.kind == Operation::Kind::kPut;
  Result<std::optional<StoredValue>> before = std::optional<StoredValue>();
  if (!is_put || operation.keeps_ttl) {
    // After a write of the same branch, a get does not return the stored value.
    before = effect.kind == Effect::Kind::kNone ? reads_.look_for(operation)
                                                : reads_.look(operation.key, 0);
  }
  if (!before) return before.status();
  std::optional<StoredValue> now = *before;
  if (effect.kind == Effect::Kind::kDelete) now.reset();
  if (effect.kind == Effect::Kind::kPut) {
    now = StoredValue{outcome_.revision, effect.expires_at, effect.value};
  }
  // Deleting a key that is not stored only cancels an earlier put of the same branch.
  const Effect deletion = *before ? Effect{Effect::Kind::kDelete, (*before)->expires_at} : Effect();
  if (!now && must_find_key(step_.part, operation)) {
    outcome_.results.push_back(missing_key());
  } else if (is_put) {
    const bool keeps = operation.keeps_ttl && now;
    effect = {Effect::Kind::kPut,
              keeps ? now->expires_at : expiry_after(step_.time, operation.ttl_seconds),
              operation.value};
    outcome_.results.push_back({.kind = operation.kind, .revision = outcome_.revision});
  } else if (operation.kind == Operation::Kind::kAdd) {
    if (add(operation, now, effect)) effect = deletion;
  } else if (operation.kind == Operation::Kind::kGet) {
    if (now) reads_.count_answered(now->value.size());
    outcome_.results.push_back(result_of_get(now));
  } else {
    outcome_.results.push_back({.kind = operation.kind, .found = now.has_value()});
    effect = deletion;
  }
  return Status::ok();
}

void DryRun::append(const Operation& operation, size_t branch, uint64_t id) {
  const SharedBytes& key = appended_keys_.emplace_back(
      SharedBytes::copy_of(log_key(operation.lowest_key(), id, appended_keys_.size())));
  effects_[key.view()][branch] = {Effect::Kind::kPut,
                                  expiry_after(step_.time, operation.ttl_seconds), operation.value};
  outcome_.results.push_back({.kind = operation.kind, .revision = outcome_.revision, .value = key});
}

/// A failure does not refuse the lock, because the transaction may take the other branch.
bool DryRun::add(const Operation& operation, const std::optional<StoredValue>& now,
                 Effect& effect) {
  OperationResult& result = outcome_.results.emplace_back(
      add_to(now ? std::optional(now->value) : std::nullopt, operation, outcome_.revision));
  if (is_failure(result)) return false;
  const bool deletes = deletes_counter(operation, result);
  effect = {Effect::Kind::kPut,
            now ? now->expires_at : expiry_after(step_.time, operation.ttl_seconds),
            sums_.emplace_back(result.value).view()};
  if (operation.hides_sum) result = hidden_sum(operation);
  return deletes;
}

/// has_room_for_adds() has checked that the adds of the branch make one, and that the stored value
/// gives the same result as any that the locked adds can lead to.
Status DryRun::add_later(const Operation& operation, Effect& effect) {
  const std::optional<CounterRule> refusing = values_that_refuse(operation);
  if (refusing && effect.kind == Effect::Kind::kNone) {
    const Result<std::optional<StoredValue>> now = reads_.look_for(operation);
    if (!now) return now.status();
    OperationResult sum = add_to(*now ? std::optional((*now)->value) : std::nullopt, operation, {});
    if (is_failure(sum)) {
      effect = {.kind = Effect::Kind::kAdd, .value = "0", .rule = *refusing};
      outcome_.results.push_back(std::move(sum));
      return Status::ok();
    }
  }
  NetAdd net = NetAdd::before(operation);
  if (effect.kind == Effect::Kind::kNone) {
    effect = {Effect::Kind::kAdd, expiry_after(step_.time, net.ttl_seconds)};
  } else {
    net = {parse_counter(effect.value).value_or(0), effect.rule};
  }
  net.append(operation);
  effect.value = sums_.emplace_back(SharedBytes::copy_of(std::to_string(net.by))).view();
  effect.rule = net.rule;
  outcome_.results.push_back(hidden_sum(operation));
  return Status::ok();
}

}  // namespace multiraft::kv

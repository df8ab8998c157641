#include "kv/txn/lock_conflicts.h"

#include <algorithm>
#include <utility>

#include "base/coverage.h"
#include "kv/counter.h"
#include "kv/txn/shared_refusal.h"

namespace multiraft::kv {
namespace {

/// What makes the transaction's add to this key fail. nullopt unless it has only one, with a bound.
std::optional<AddBounds> refusal_bounds_of(const Transaction& transaction, std::string_view key) {
  const Operation* only = nullptr;
  for (const auto* branch : {&transaction.then, &transaction.otherwise}) {
    for (const Operation& add : *branch) {
      if (add.key == key && std::exchange(only, &add) != nullptr) return std::nullopt;
    }
  }
  const std::optional<CounterRule> values = only ? values_that_refuse(*only) : std::nullopt;
  if (!values) return std::nullopt;
  AddBounds bounds;
  bounds.require(*values, /*with_ttl=*/false);
  return bounds;
}

}  // namespace

bool is_any_locked(const TxnTable& table, const Transaction& transaction, bool shares) {
  if (table.empty()) return false;
  const auto is_locked = [&](Claim claim) {
    if (!shares) claim.mode = LockMode::kWrite;
    return table.is_locked(claim);
  };
  const auto is_count_locked = [&](const Compare& compare) {
    return compare.is_count() && is_locked({compare.key, compare.end, LockMode::kRead});
  };
  return std::ranges::any_of(key_claims_of(transaction), is_locked) ||
         std::ranges::any_of(transaction.compares, is_count_locked);
}

Result<bool> has_room_for_adds(RowStore& rows, const Transaction& transaction,
                               std::string_view key) {
  const Result<std::optional<StoredValue>> present = present_of(rows.find(Space::kData, key));
  if (!present) return present.status();
  const std::optional<int64_t> number = *present ? parse_counter((*present)->value) : 0;
  const AddBounds locked = rows.transactions()->adds_of(key).value_or(AddBounds());
  const auto fits = [&](std::optional<AddBounds> bounds) {
    return number && bounds && bounds->include(locked) &&
           bounds->fit(*number, *present && (*present)->expires_at);
  };
  return fits(add_bounds_of(transaction, key)) || fits(refusal_bounds_of(transaction, key));
}

Result<bool> meets_lock(RowStore& rows, const Transaction& transaction) {
  const TxnTable& table = *rows.transactions();
  if (is_any_locked(table, transaction, /*shares=*/true)) return true;
  if (table.empty() || !table.has_had_adds()) return false;
  // A locked add must not fail after its commit, so no other add may use up its room.
  for (const Claim& claim : key_claims_of(transaction)) {
    if (claim.mode != LockMode::kAdd || !table.adds_of(claim.start)) continue;
    MR_COVERAGE("kv: an add passes locked adds");
    const Result<bool> has_room = has_room_for_adds(rows, transaction, claim.start);
    if (!has_room) return has_room.status();
    if (!*has_room) return true;
  }
  return false;
}

Result<bool> meets_lock(RowStore& rows, CommandView& command) {
  const TxnTable* const table = rows.transactions();
  if (table == nullptr || table->empty()) return false;
  const auto is_locked = [&](const auto& item) { return table->is_locked({item.key}); };
  if (command.kind == CommandKind::kPut || command.kind == CommandKind::kDelete) {
    return is_locked(command);
  }
  if (command.kind == CommandKind::kDeleteRange) {
    return table->first_lock(command.key, command.end).has_value();
  }
  if (command.kind == CommandKind::kTransaction) return meets_lock(rows, command.transaction);
  if (command.kind == CommandKind::kExpire) std::erase_if(command.expiring, is_locked);
  return command.kind == CommandKind::kLoad && std::ranges::any_of(command.load.rows, is_locked);
}

}  // namespace multiraft::kv

#include "kv/txn/shared_adds.h"

#include <algorithm>

namespace multiraft::kv {
namespace {

/// Moves a bound along with the sum that it limits. False if it overflows.
bool shift_bound(int64_t& bound, int64_t absent, int64_t by) {
  return bound == absent || !__builtin_add_overflow(bound, by, &bound);
}

}  // namespace

NetAdd NetAdd::before(const Operation& first) {
  return {.by = first.rule.is_max ? INT64_MIN : 0,
          .rule = {.deletes_at_zero = first.rule.deletes_at_zero, .is_max = first.rule.is_max},
          .ttl_seconds = first.ttl_seconds};
}

bool NetAdd::append(const Operation& add) {
  if (add.rule.is_max != rule.is_max || add.rule.deletes_at_zero != rule.deletes_at_zero) {
    return false;
  }
  if (rule.is_max) {
    by = std::max(by, add.by);
    return true;
  }
  if (!shift_bound(rule.at_least, INT64_MIN, add.by) ||
      !shift_bound(rule.at_most, INT64_MAX, add.by)) {
    return false;
  }
  if (add.by < 0) rule.at_least = std::max(rule.at_least, add.rule.at_least);
  if (add.by > 0) rule.at_most = std::min(rule.at_most, add.rule.at_most);
  return !__builtin_add_overflow(by, add.by, &by);
}

bool AddBounds::include(const AddBounds& other) {
  at_least = std::max(at_least, other.at_least);
  at_most = std::min(at_most, other.at_most);
  has_max |= other.has_max;
  has_ttl |= other.has_ttl;
  deletes_at_zero |= other.deletes_at_zero;
  keeps_zero |= other.keeps_zero;
  return !__builtin_add_overflow(down, other.down, &down) &&
         !__builtin_add_overflow(up, other.up, &up);
}

void AddBounds::require(const CounterRule& rule, bool with_ttl) {
  include({.at_least = rule.at_least,
           .at_most = rule.at_most,
           .has_max = rule.is_max,
           .has_ttl = with_ttl,
           .deletes_at_zero = rule.deletes_at_zero,
           .keeps_zero = !rule.is_max && !rule.deletes_at_zero});
}

bool AddBounds::fit(int64_t value, bool expires) const {
  if (has_max) return !deletes_at_zero && !keeps_zero;
  AddBounds sums = *this;
  if (!sums.include({value, value}) || sums.down < at_least || sums.up > at_most) return false;
  if (!deletes_at_zero) return true;
  // The order would decide whether the key loses its expiry time on the way.
  if (has_ttl || expires) return false;
  // Watchers see the order of the finishes, and may act on a deletion. So the counter may reach 0
  // only with the last of these adds, and then whichever that is.
  const bool avoids_zero = sums.down > 0 || sums.up < 0 || (down == 0 && value == 0);
  return avoids_zero || (up == 0 && sums.down == 0 && !keeps_zero);
}

std::optional<AddBounds> add_bounds_of(const Transaction& transaction, std::string_view key) {
  AddBounds bounds;
  for (const auto* branch : {&transaction.then, &transaction.otherwise}) {
    std::optional<NetAdd> net;
    for (const Operation& add : *branch) {
      if (add.key != key) continue;
      if (!net) net = NetAdd::before(add);
      const int64_t by = add.rule.is_max ? 0 : add.by;
      if (!net->append(add) ||
          !bounds.include({std::min<int64_t>(by, 0), std::max<int64_t>(by, 0)})) {
        return std::nullopt;
      }
    }
    if (!net) continue;
    // It could delete a counter that is 0 already, unless an earlier add has raised it.
    if (net->rule.deletes_at_zero && net->by == 0) return std::nullopt;
    bounds.require(net->rule, net->ttl_seconds > 0);
  }
  return bounds;
}

}  // namespace multiraft::kv

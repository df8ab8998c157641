#pragma once
// An add that crosses its bound, whichever locked adds are applied, can share its lock too. That
// lock adds nothing, and has a bound that keeps the counter where the add fails.

#include <cstdint>
#include <optional>

#include "kv/command.h"

namespace multiraft::kv {

/// The values of a counter for which the add crosses its bound; nullopt if it has none.
inline std::optional<CounterRule> values_that_refuse(const Operation& add) {
  CounterRule values;
  int64_t last_accepted = 0;
  if (add.by > 0 && add.rule.at_most != INT64_MAX) {
    if (__builtin_sub_overflow(add.rule.at_most, add.by, &last_accepted)) return values;
    values.at_least = last_accepted + 1;
  } else if (add.by < 0 && add.rule.at_least != INT64_MIN) {
    if (__builtin_sub_overflow(add.rule.at_least, add.by, &last_accepted)) return values;
    values.at_most = last_accepted - 1;
  } else {
    return std::nullopt;
  }
  return values;
}

}  // namespace multiraft::kv

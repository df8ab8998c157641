#pragma once
// Decides which adds to a counter commute. A shared add must succeed, and leave the same counter,
// whichever of the others are applied before it. All replicas must agree on these rules.

#include <cstdint>
#include <optional>
#include <string_view>
#include <vector>

#include "kv/command.h"

namespace multiraft::kv {

/// The adds of one branch to one key, as a single one.
struct NetAdd {
  int64_t by = 0;
  /// Its bounds are for the sum after all of the adds, whatever the sign of `by` is.
  CounterRule rule{};
  uint32_t ttl_seconds = 0;  ///< That of the first add, which may create the key.

  /// `first` is not included yet.
  static NetAdd before(const Operation& first);
  /// False if no single add has the effect of all of them.
  bool append(const Operation& add);
};

/// What adds can do to a counter, whichever of them are applied, and what they require of it.
struct AddBounds {
  int64_t down = 0;
  int64_t up = 0;
  int64_t at_least = INT64_MIN;
  int64_t at_most = INT64_MAX;
  bool has_max = false;
  bool has_ttl = false;
  bool deletes_at_zero = false;
  bool keeps_zero = false;  ///< One of them would leave a sum of 0 in the key.

  /// Includes adds that may be applied as well. False if the bounds overflow.
  bool include(const AddBounds& other);
  /// Includes the requirements of an add, but not its amount.
  void require(const CounterRule& rule, bool with_ttl);
  /// True if the adds commute on a counter with this value.
  bool fit(int64_t value, bool expires) const;
};

/// What the transaction's adds to this key do; nullopt if they commute with no others.
std::optional<AddBounds> add_bounds_of(const Transaction& transaction, std::string_view key);

}  // namespace multiraft::kv

#pragma once
// The rule by which a node divides each of its limits among tenants.

#include <algorithm>
#include <cstddef>

namespace multiraft::admission {

/// Any tenant may use the common part. The rest is a reserve for modest tenants, so that a few
/// greedy ones cannot starve them.
struct DividedLimit {
  static constexpr size_t kReserveDivisor = 16;
  /// A tenant is modest while it uses at most this fraction of the total, or a single unit.
  static constexpr size_t kModestDivisor = 64;

  size_t common = 0;
  size_t total = 0;

  /// For a limit that may be exceeded a little. A single tenant gets all of `limit`.
  static constexpr DividedLimit with_reserve_above(size_t limit) {
    return {limit, limit + reserve_for(limit)};
  }
  static constexpr DividedLimit with_reserve_within(size_t limit) {
    return {limit - std::min(limit, reserve_for(limit)), limit};
  }

  /// Whether all tenants together may use `used`, if the one that asks has `own` of it. Both
  /// include what it asks for.
  constexpr bool admits(size_t used, size_t own) const {
    return used <= common || (used <= total && own <= std::max<size_t>(1, total / kModestDivisor));
  }

 private:
  static constexpr size_t reserve_for(size_t limit) {
    return std::max<size_t>(1, limit / kReserveDivisor);
  }
};

}  // namespace multiraft::admission

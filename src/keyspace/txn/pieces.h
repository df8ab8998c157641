#pragma once
// Divides the keys of a transaction among the ranges, as far as this node knows them.

#include <cstddef>
#include <set>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "kv/txn/claim.h"
#include "service/range_directory.h"

namespace multiraft::keyspace {

/// Reported by other nodes: the index here stays behind for as long as group 0 has no leader.
using Borders = std::set<std::string, std::less<>>;

/// The claims within [start, end). `start` is claimed, unless the piece is empty. Unlike a Span, a
/// piece always has an upper bound, so an empty `end` makes it empty.
struct Piece {
  std::string start;
  std::string end;

  bool has(std::string_view key) const { return start <= key && key < end; }
  /// For a key if `behind` is empty, and otherwise for a span.
  bool has(std::string_view first, std::string_view behind) const {
    return behind.empty() ? has(first) : first < end && start < behind;
  }
  bool has(const kv::Compare& compare) const { return has(compare.key, compare.end); }
};

inline constexpr size_t kCountedRangesMax = 64;

struct Division {
  std::vector<Piece> pieces;  ///< Ascending, one per range.
  /// The spans cover more than kCountedRangesMax ranges, and the pieces are incomplete.
  bool is_too_wide = false;
};

/// For the joined claims within [start, end).
Division divide_claims(const service::RangeDirectory& ranges, const Borders& borders,
                       std::span<const kv::Claim> claims, std::string_view start = {},
                       std::string_view end = kv::keyspace_end());

}  // namespace multiraft::keyspace

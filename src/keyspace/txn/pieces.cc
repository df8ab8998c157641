#include "keyspace/txn/pieces.h"

#include <algorithm>
#include <utility>

#include "base/span.h"

namespace multiraft::keyspace {
namespace {

std::string range_end_of(const service::RangeDirectory& ranges, const Borders& borders,
                         std::string_view key) {
  std::string end = ranges.find(key).value_or(service::KeyRange()).end;
  const auto border = borders.upper_bound(key);
  return border != borders.end() && ends_before(*border, end) ? *border : end;
}

}  // namespace

Division divide_claims(const service::RangeDirectory& ranges, const Borders& borders,
                       std::span<const kv::Claim> claims, std::string_view start,
                       std::string_view end) {
  std::vector<Piece> pieces;
  std::string range_end;  // Of the last piece.
  size_t counted_ranges = 0;
  bool is_counted = false;
  for (const kv::Claim& claim : claims) {
    std::string from(std::max(start, claim.start));
    std::string to = claim.behind();
    if (end < to) to = end;
    while (from < to && counted_ranges <= kCountedRangesMax) {
      if (pieces.empty() || !Span({}, range_end).ends_after(from)) {
        pieces.push_back({from, {}});
        range_end = range_end_of(ranges, borders, from);
        is_counted = false;
      }
      if (claim.is_span() && !std::exchange(is_counted, true)) ++counted_ranges;
      pieces.back().end = min_end(to, range_end);
      if (pieces.back().end == to) break;
      from = pieces.back().end;
    }
  }
  return {std::move(pieces), counted_ranges > kCountedRangesMax};
}

}  // namespace multiraft::keyspace

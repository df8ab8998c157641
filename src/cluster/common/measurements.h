#pragma once
// The measurements of many ranges, which their leader reports in one call (docs/formats/meta.md).

#include <cstddef>
#include <cstdint>
#include <vector>

#include "cluster/common/range_stats.h"
#include "multiraft/types.h"

namespace multiraft::cluster {

struct MeasuredRange {
  GroupId id;
  RangeStats stats;

  static constexpr size_t kEncodedBytesMin = 65;
  friend bool operator==(const MeasuredRange&, const MeasuredRange&) = default;
};
using Measurements = std::vector<MeasuredRange>;

/// -> Measurements. "What have you measured of these ranges, and which of yours rank highest?"
struct MeasurementsQuery {
  static constexpr size_t kRangesMax = 1'000;
  static constexpr uint32_t kTopMax = 100;

  std::vector<GroupId> ranges = {};
  uint32_t top = 0;  ///< Asks for this many of the busiest ranges, and as many of the largest.
  friend bool operator==(const MeasurementsQuery&, const MeasurementsQuery&) = default;
};

enum class Ranking : uint8_t { kBusiest, kLargest };

/// The first `limit` ranges in this order, in which the id breaks ties. A range without requests is
/// not among the busiest, and an empty one is not among the largest.
std::vector<const MeasuredRange*> top_of(const Measurements& ranges, Ranking ranking, size_t limit);

/// Answers the query, sorted by id. Leaves out the ranges that are not in the table.
Measurements select_measurements(const RangeStatsTable& table, const MeasurementsQuery& query);

}  // namespace multiraft::cluster

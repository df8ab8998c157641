#pragma once
// Views of the whole sharded keyspace: its busiest and largest ranges, and its numbered pages.

#include <cstddef>
#include <string>
#include <vector>

#include "cluster/common/measurements.h"
#include "service/range_directory.h"

namespace multiraft::service {

using cluster::Measurements;

struct RankedRange {
  KeyRange range;
  NodeId leader;
  cluster::RangeStats stats;
};

struct RangeRanking {
  static constexpr size_t kRangesMax = cluster::MeasurementsQuery::kTopMax;  ///< In each list.

  std::vector<RankedRange> busiest;
  std::vector<RankedRange> largest;
  /// Ascending. The ranges that these nodes lead are missing from the lists.
  std::vector<NodeId> silent;
};

/// Names a page in the list of all ranges.
struct PageChoice {
  size_t page_size = 1;
  size_t number = 0;  ///< Counted from 1. 0: the page with the range of `key`.
  std::string key = {};
};

struct RangePage {
  size_t number = 1;  ///< That of the last page, if the chosen one lies beyond it.
  size_t total = 0;   ///< The ranges on all pages.
  std::string start;  ///< The first key of its first range.
};

}  // namespace multiraft::service

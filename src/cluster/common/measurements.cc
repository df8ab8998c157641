#include "cluster/common/measurements.h"

#include <algorithm>
#include <utility>

namespace multiraft::cluster {

std::vector<const MeasuredRange*> top_of(const Measurements& ranges, Ranking ranking,
                                         size_t limit) {
  const auto amount_of = [ranking](const MeasuredRange* range) {
    const RangeStats& stats = range->stats;
    return ranking == Ranking::kLargest ? stats.size_bytes : stats.reads_per_s + stats.writes_per_s;
  };
  std::vector<const MeasuredRange*> top;
  for (const MeasuredRange& range : ranges) {
    if (amount_of(&range) > 0) top.push_back(&range);
  }
  const auto end = top.begin() + static_cast<std::ptrdiff_t>(std::min(limit, top.size()));
  std::partial_sort(top.begin(), end, top.end(), [&](const auto* a, const auto* b) {
    return std::pair(amount_of(b), a->id) < std::pair(amount_of(a), b->id);
  });
  top.erase(end, top.end());
  return top;
}

Measurements select_measurements(const RangeStatsTable& table, const MeasurementsQuery& query) {
  Measurements selected;
  for (const GroupId id : query.ranges) {
    if (auto stats = table.find(id)) selected.push_back({id, std::move(*stats)});
  }
  if (query.top > 0) {
    Measurements all;
    for (auto& [id, stats] : table.all()) all.push_back({id, std::move(stats)});
    for (const Ranking ranking : {Ranking::kBusiest, Ranking::kLargest}) {
      for (const MeasuredRange* range : top_of(all, ranking, query.top)) selected.push_back(*range);
    }
  }
  std::ranges::sort(selected, {}, &MeasuredRange::id);
  const auto repeated = std::ranges::unique(selected, {}, &MeasuredRange::id);
  selected.erase(repeated.begin(), repeated.end());
  return selected;
}

}  // namespace multiraft::cluster

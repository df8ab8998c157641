#pragma once
// Adds up what the ranges that this node leads hold, for its report and for the limits of nodes.

#include <cstdint>
#include <map>
#include <set>
#include <vector>

#include "upkeep/pins/node_space.h"
#include "upkeep/pins/pin_keeper.h"
#include "upkeep/pins/pinned_range.h"

namespace multiraft::upkeep {

/// For one round of the pin keeper. The arguments of the constructor must outlive it.
class HistorySurvey {
 public:
  struct Result {
    nodes::HistoryReport report;
    SpaceVerdict space;
    uint64_t snapshots = 0;
    std::map<uint64_t, uint64_t> snapshot_bytes;  ///< By number. Only those that hold rows.
    std::vector<GroupId> full_ranges;             ///< As in nodes::CutReport.
  };

  HistorySurvey(const PinKeeperOptions& options, const registry::RegistryView& view,
                kv::WallTime now)
      : options_(options), view_(view), now_(now) {}

  void add(GroupId id, const PinnedRange& range);
  Result finish(const host::DiskGuard& disk);

 private:
  void note_slowest_part(uint64_t number, const PinnedRange& range);

  const PinKeeperOptions& options_;
  const registry::RegistryView& view_;
  const kv::WallTime now_;
  std::map<uint64_t, nodes::HistoryReport::Feed> feeds_;
  std::map<uint64_t, uint32_t> slowest_parts_;  ///< By the number of the feed.
  std::set<PinName> snapshots_;
  std::map<uint64_t, uint64_t> snapshot_bytes_;
  std::vector<GroupId> full_ranges_;
  std::vector<LedHistory> histories_;
};

}  // namespace multiraft::upkeep

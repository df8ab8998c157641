#pragma once
// Limits the saved rows on each node. A node may follow in most of its ranges, so every leader
// reports its share on each member, and all leaders draw the same conclusions from these reports.

#include <cstdint>
#include <map>
#include <optional>
#include <span>
#include <utility>
#include <vector>

#include "host/disk/disk_guard.h"
#include "multiraft/types.h"
#include "nodes/history_report.h"
#include "upkeep/pins/history_use.h"

namespace multiraft::upkeep {

/// For HistoryReport::node_bytes_max, in which 0 would mean no limit. Any thread.
uint64_t node_history_bytes_max(const host::DiskGuard& disk);

/// A range that this node leads.
struct LedHistory {
  GroupId range;
  std::vector<NodeId> members;
  uint64_t bytes = 0;
  std::map<PinName, Holding> holders;  ///< Holding::oldest is a time.
};

struct SpaceVerdict {
  std::vector<nodes::HistoryReport::Share> shares;  ///< For the report of this node.
  uint64_t own_bytes = 0;                           ///< On this node, from all leaders.
  bool is_tight = false;  ///< A member of a range that is led here has used half of its limit.
  std::vector<PinName> endangered;  ///< On such a member, these pins would go first.
  std::map<GroupId, PinName> drops;
};

/// `reports` has the last report of each node. Of that of `self`, only the limit is used.
SpaceVerdict divide_space(NodeId self, std::span<const LedHistory> led,
                          const std::map<NodeId, const nodes::HistoryReport*>& reports);

}  // namespace multiraft::upkeep

#pragma once
// What nodes and the leader of group 0 tell each other for placement (docs/formats/meta.md). None
// of it is ever in a log. Decoders trust no byte; they return kCorruption.

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "base/footprint.h"
#include "multiraft/bytes.h"
#include "multiraft/status.h"
#include "multiraft/types.h"
#include "placement/planner.h"

namespace multiraft::cluster {

/// -> NodeLoad. The leader of group 0 sends it to every node once per round.
struct LoadQuery {
  GroupId from;                       ///< The first range to report.
  std::vector<std::string> problems;  ///< For the receiver's health report.
  friend bool operator==(const LoadQuery&, const LoadQuery&) = default;
};
/// -> nothing. Asks the leader of the range to hand over to its voter on that node.
struct TransferOrder {
  GroupId range;
  NodeId to;
  friend bool operator==(const TransferOrder&, const TransferOrder&) = default;
};
/// -> nothing. Asks the leader of the range to split it.
struct BorderOrder {
  GroupId range;
  std::string key;
  friend bool operator==(const BorderOrder&, const BorderOrder&) = default;
};
/// -> PlacementStatus. Only the leader of group 0 can answer.
struct PlacementQuery {
  GroupId range;  ///< The range to explain; 0: none.
  friend bool operator==(const PlacementQuery&, const PlacementQuery&) = default;
};
/// -> PlacementStatus. Asks the leader of group 0 to repair although many nodes are silent.
struct ForceOrder {
  friend bool operator==(const ForceOrder&, const ForceOrder&) = default;
};

/// A range as its leader sees it.
struct LedRange {
  GroupId id;
  bool is_measured = false;  ///< False: the three numbers are not known yet.
  uint64_t size_bytes = 0;
  uint64_t ops_per_s = 0;
  uint64_t bytes_per_s = 0;
  std::vector<NodeId> lagging;  ///< Members that could not take over now.
  Footprint footprint = {};     ///< Its data is `size_bytes`.

  static constexpr size_t kEncodedBytesMin = 37;
};

/// What a node reports about itself; see placement::Node for the fields.
struct NodeLoad {
  StateDirId uuid;
  std::string labels;
  uint64_t disk_total_bytes = 0;
  uint64_t disk_free_bytes = 0;
  uint64_t store_bytes = 0;
  uint64_t sync_us_p99 = 0;
  bool stalled = false;
  bool disk_low = false;
  bool stopping = false;  ///< Its process is about to end.
  std::vector<LedRange> ranges;
  GroupId next;  ///< LoadQuery::from for the remaining ranges; 0: there are none.
  uint32_t cpu_percent = 0;
};

struct PlacedNode {
  placement::NodeReport report;
  std::string labels;
  bool answers = false;  ///< It has answered the last LoadQuery.

  static constexpr size_t kEncodedBytesMin = 78;
};

/// What placement does, and why.
struct PlacementStatus {
  bool enabled = true;  ///< See PlacementOptions.
  bool paused = false;
  placement::Summary summary;
  std::vector<PlacedNode> nodes;  ///< Sorted by id.
  // -- About the range of the query, as in placement::RangeReport; empty if it is not known.
  std::string rule;
  std::vector<std::string> faults;
  std::vector<std::string> reasons;
  uint64_t operation = 0;  ///< The running change of its members; 0: none.
};

SharedBytes encode(const NodeLoad& load);
Result<NodeLoad> decode_node_load(std::string_view bytes);
SharedBytes encode(const PlacementStatus& status);
Result<PlacementStatus> decode_placement_status(std::string_view bytes);

}  // namespace multiraft::cluster

#pragma once
// A node's part in placement: answers the leader of group 0 and follows its orders, and runs the
// Placer while it is that leader itself.

#include <optional>

#include "base/call_payload.h"
#include "cluster/placer/load_reporter.h"
#include "cluster/placer/placer.h"
#include "cluster/ranges/range_divider.h"

namespace multiraft::cluster {

/// On the controller's executor. Idle in a cluster without ranges.
class PlacementAgent {
 public:
  using Reply = Callback<void(Result<CallPayload>)>;

  PlacementAgent(NodeContext& context, const PlacementOptions& options,
                 const RangeStatsTable& stats, PlacementBoard& board, RangeDivider& divider)
      : context_(context),
        options_(options),
        board_(board),
        divider_(divider),
        reporter_(context, options, stats) {}

  /// Call this when the registry or the leader of group 0 has changed.
  void on_registry();
  /// This node has become the leader of the group.
  void on_leading(GroupId group);
  /// Answers the requests of placement_messages.h.
  void serve(const AdminRequest& request, Reply reply);
  /// Sends a PlacementQuery or a ForceOrder to the leader of group 0.
  void ask_placer(const AdminRequest& request, Callback<void(Result<PlacementStatus>)> done);

 private:
  void ask(NodeId node, const AdminRequest& request, Reply reply);
  Status hand_over(const host::ReplicaStatus& status, NodeId to);

  NodeContext& context_;
  const PlacementOptions& options_;
  PlacementBoard& board_;
  RangeDivider& divider_;
  LoadReporter reporter_;
  std::optional<Placer> placer_;
};

}  // namespace multiraft::cluster

#pragma once
// Answers the requests of other nodes about the cluster.

#include <string>

#include "cluster/common/address_publisher.h"
#include "cluster/common/node_context.h"
#include "cluster/lifecycle/join.h"
#include "cluster/lifecycle/node_search.h"
#include "cluster/lifecycle/removal_watcher.h"
#include "cluster/members/leader_hints.h"
#include "cluster/placer/placement_agent.h"
#include "cluster/ranges/flush_hints.h"
#include "cluster/ranges/range_merger.h"
#include "cluster/recovery/group_recovery.h"

namespace multiraft::cluster {

/// On the controller's executor.
class RequestServer {
 public:
  using Respond = JoinServer::Respond;

  /// `raft_address` is that of this node.
  RequestServer(NodeContext& context, const AddressPublisher& addresses, const NodeSearch& search,
                LeaderHints& leader_hints, RemovalWatcher& removal,
                const RangeStatsTable& range_stats, PlacementAgent& placement,
                FlushHints& flush_hints, RangeMerger& merger, RestoreNow restore,
                std::string raft_address)
      : context_(context),
        addresses_(addresses),
        search_(search),
        leader_hints_(leader_hints),
        removal_(removal),
        range_stats_(range_stats),
        placement_(placement),
        flush_hints_(flush_hints),
        merger_(merger),
        restore_(std::move(restore)),
        raft_address_(std::move(raft_address)),
        join_server_(context) {}

  /// `from` is 0 if the requesting node is unknown here.
  void on_request(NodeId from, const wire::Request& request, Respond respond);

 private:
  void answer(NodeId from, const AdminRequest& request, Respond respond);
  void answer_leader_query(NodeId from, GroupId group, Respond respond);

  NodeContext& context_;
  const AddressPublisher& addresses_;
  const NodeSearch& search_;
  LeaderHints& leader_hints_;
  RemovalWatcher& removal_;
  const RangeStatsTable& range_stats_;
  PlacementAgent& placement_;
  FlushHints& flush_hints_;
  RangeMerger& merger_;
  const RestoreNow restore_;
  const std::string raft_address_;
  JoinServer join_server_;
};

}  // namespace multiraft::cluster

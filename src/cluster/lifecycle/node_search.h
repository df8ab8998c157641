#pragma once
// Finds the other nodes again when their addresses have changed and none of them can be reached.

#include <functional>
#include <map>
#include <string>
#include <vector>

#include "base/backoff.h"
#include "cluster/common/address_publisher.h"
#include "cluster/common/messages.h"
#include "cluster/common/node_context.h"
#include "cluster/common/node_files.h"

namespace multiraft::cluster {

/// On the controller's executor.
class NodeSearch {
 public:
  /// `hints`: the addresses of -join. `other_cluster` is called with the reason if one of them
  /// leads to another cluster.
  NodeSearch(NodeContext& context, NodeFiles& files, AddressPublisher& addresses,
             std::vector<env::Address> hints, std::function<void(const std::string&)> other_cluster)
      : context_(context),
        files_(files),
        addresses_(addresses),
        other_cluster_(std::move(other_cluster)),
        hints_(std::move(hints)),
        backoff_(context.timing.heartbeat_ns, 5 * context.timing.election_ns) {}

  /// Searches until this node knows a leader of group 0.
  void look();
  /// Group 0 has no leader any more: searches for the other nodes if that lasts.
  void on_leader_lost();
  /// An unknown node has connected: asks a known one for the list of all nodes.
  void ask_about_stranger(NodeId stranger);
  /// The same node has announced its address. Without a leader of group 0, it is asked itself.
  void ask_stranger(NodeId stranger, const env::Address& address);
  /// Finds the running nodes of this cluster that this node's registry lacks, ascending.
  void find_unlisted(Callback<void(std::vector<NodeId>)> done);
  /// Version of the registry known here, perhaps from before the last start.
  LogIndex registry_version() const;

 private:
  void ask_hint(Task done);
  void ask_known(Task done);
  std::optional<env::Address> any_address_of(NodeId node);
  void ask_for_members(const transport::Callee& callee, Callback<void(const Status&)> done);
  void query_members(const transport::Callee& callee, Callback<void(Result<Members>)> done);
  void members_known(const Members& members);

  NodeContext& context_;
  NodeFiles& files_;
  AddressPublisher& addresses_;
  const std::function<void(const std::string&)> other_cluster_;
  std::vector<env::Address> hints_;  ///< Without this node's own address.
  size_t next_hint_ = 0;
  bool hints_are_next_ = false;
  bool looking_ = false;
  bool asking_about_stranger_ = false;
  bool asking_stranger_ = false;
  const env::MonotonicTime started_ = context_.now();
  std::map<NodeId, env::MonotonicTime> strangers_;  ///< When each has last called.
  NodeId last_asked_;                               ///< One of the known nodes.
  std::map<NodeId, std::string> rumours_;           ///< Addresses that only third nodes have named.
  Backoff backoff_;
};

}  // namespace multiraft::cluster

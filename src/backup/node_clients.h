#pragma once
// Sends the bulk requests of a backup or a restore to the nodes that are to serve them.

#include <atomic>
#include <cstddef>
#include <map>
#include <memory>
#include <utility>
#include <vector>

#include "backup/clients.h"
#include "base/mutex.h"
#include "multiraft/types.h"

namespace multiraft::backup {

/// It connects to a node's own address only if one of the endpoints is such an address. Otherwise
/// the endpoints may be proxies and the only way to the cluster, so it takes turns among them. It
/// does the same for a node that has just failed to respond. Any thread may call it.
class NodeClients {
 public:
  /// The calls for one node, for code that takes a client.
  class Route final : public client::Client {
   public:
    Route(NodeClients& nodes, NodeId node) : nodes_(nodes), node_(node) {}
    Result<client::Response> call(client::Request request, client::BodySink sink) override {
      return nodes_.call(node_, std::move(request), std::move(sink));
    }

   private:
    NodeClients& nodes_;
    const NodeId node_;
  };

  /// Asks `client` for the list of nodes. `clients` outlives it.
  NodeClients(const Clients& clients, client::Client& client);

  /// At least 1.
  size_t live_nodes() const { return live_nodes_; }
  /// True if requests for this node go directly to it.
  bool reaches(NodeId node);
  /// Node 0 stands for any node. A call takes an idle connection or opens one, and blocks.
  Result<client::Response> call(NodeId node, client::Request request,
                                client::BodySink sink = nullptr);
  /// Makes all further calls fail with kCancelled, because the work that they belong to has failed.
  void cancel() { is_cancelled_ = true; }

 private:
  /// Sets `node` to 0 if the result does not lead to it.
  Result<std::unique_ptr<client::Client>> take(NodeId& node);

  const Clients& clients_;
  size_t live_nodes_ = 1;
  std::map<NodeId, env::Address> addresses_;  ///< Empty if only the endpoints are used.
  std::atomic<bool> is_cancelled_{false};
  Mutex mutex_;
  std::map<NodeId, env::MonotonicTime> avoided_until_ MR_GUARDED_BY(mutex_);
  /// The most recently used one is last.
  std::vector<std::pair<NodeId, std::unique_ptr<client::Client>>> idle_ MR_GUARDED_BY(mutex_);
  size_t turn_ MR_GUARDED_BY(mutex_) = 0;
};

}  // namespace multiraft::backup

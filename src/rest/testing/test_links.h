#pragma once
// For tests: the links on which the routers of several servers in one process reach each other.

#include <cstddef>
#include <cstdint>
#include <memory>
#include <vector>

#include "keyspace/peers.h"
#include "keyspace/router.h"

namespace multiraft::rest {

/// The links of one node. Used on the test's thread. A node that is not connected, or that has been
/// closed, refuses requests. Nodes may be destroyed in any order.
class TestLinks {
 public:
  TestLinks();
  ~TestLinks();

  /// Returns the peers for the router of the next worker. They live as long as this object.
  keyspace::Peers& add_worker();
  /// From now on these routers, one for each worker, serve other nodes.
  void open(std::vector<keyspace::Router*> routers);
  /// Call it before the executors of the routers stop.
  void close();

  void connect(NodeId id, TestLinks& other);
  /// The next `count` requests of this node are executed, but their connections then break.
  void lose_responses(size_t count);
  /// The number of requests that this node has sent.
  size_t requests() const;

 private:
  struct Node;
  class WorkerPeers;

  const std::shared_ptr<Node> node_;
  std::vector<std::unique_ptr<WorkerPeers>> workers_;
};

}  // namespace multiraft::rest

#pragma once
// Connects the ports of etcd stores to the node: to its registry, its replicas and its workers.

#include <memory>
#include <string>
#include <vector>

#include "etcd/port/ports.h"
#include "etcd/store/stores.h"
#include "node/node.h"

namespace multiraft::server {

/// Without open(), as on a node without -etcd, all methods do nothing.
class StorePorts {
 public:
  /// Sets the callbacks through which the stores of the node reach their ports. This object must
  /// outlive that node.
  void connect(etcd::StoresOptions& stores);
  /// Before the node starts. Fills in the functions of `options`. `env` has the plain network.
  void open(env::Environment& env, node::Node& node, NodeId self, etcd::PortOptions options);
  /// Lets running calls finish. While the node still accepts writes, and not on a worker.
  void drain();
  /// While the workers still run, but not on one of them.
  void stop();

  // -- Any thread.
  std::vector<std::string> problems() const;
  uint64_t insecure_calls() const;
  uint64_t memory_bytes() const;
  std::string metrics() const;

 private:
  std::unique_ptr<etcd::Ports> ports_;
};

}  // namespace multiraft::server

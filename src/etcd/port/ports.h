#pragma once
// The ports of all stores on one node: listeners, TLS, gRPC, the JSON gateway and the relay.

#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "env/env.h"
#include "grpc/call.h"
#include "http/hosts.h"
#include "multiraft/types.h"

namespace multiraft::admission {
class Controller;
}
namespace multiraft::security {
class NodeSecurity;
}

namespace multiraft::etcd {

/// What the registry says about the port of one store.
struct PortSettings {
  GroupId group;
  uint16_t port = 0;
  /// Certificates in PEM. If there are any, the port speaks TLS and admits only their clients.
  std::string client_ca;
  /// Requests that one node serves per second, on average; 0: any number.
  uint32_t requests_per_s = 0;

  friend bool operator==(const PortSettings&, const PortSettings&) = default;
};

struct PortOptions {
  std::string host;  ///< To listen on.
  /// For http::HostNames, which the JSON gateway applies as the API port does.
  std::vector<std::string> host_names;
  http::UnknownHosts unknown_hosts = http::UnknownHosts::kAllowed;
  /// True if any node advertises its stores under this name. A relayed request still has the name
  /// of the node that the client has connected to. Called on any worker; may be null.
  std::function<bool(std::string_view)> is_host_of_node;
  /// Those of the node's other listeners. A store never takes one, or the node might not start.
  std::vector<uint16_t> reserved_ports;
  /// Null or with Mode::kOff: the node has no certificate, so a port with `client_ca` admits
  /// nobody.
  security::NodeSecurity* security = nullptr;
  /// The worker of a group. Called on any thread.
  std::function<env::Executor&(GroupId)> executor_of;
  /// Called on a worker, whenever a port is opened.
  std::function<admission::Controller&()> admission;
  /// The hosts on which other members of the store listen, without those that are dead or frozen.
  /// Called on the group's worker: for each connection to relay, and each second while there is
  /// one.
  std::function<std::vector<std::string>(GroupId)> relay_hosts;
  /// See nodes::ContactTable::time_limit_ns(). Called on a worker.
  std::function<int64_t(int64_t nearby_ns, int round_trips)> time_limit_ns =
      [](int64_t nearby_ns, int) { return nearby_ns; };
  /// File descriptors for listeners and connections of all stores.
  size_t descriptors_max = 16'384;
  /// Memory for the connections, streams and buffered messages of all stores.
  size_t bytes_max = size_t{512} << 20;
};

/// One per node. Must be stopped while the workers still run.
class Ports {
 public:
  /// `env` has the plain network.
  static std::unique_ptr<Ports> create(env::Environment& env, PortOptions options);
  virtual ~Ports() = default;

  /// All stores of the cluster. Opens, changes and closes ports soon. Any thread.
  virtual void set_stores(std::vector<PortSettings> stores) = 0;
  /// From now on `service` serves the calls of this store; if it is null or hands over, they are
  /// relayed. Connections that take the other path are drained. Those of a former service are
  /// closed, so that neither it nor its handlers are called after this returns. Call it again when
  /// Service::hands_over() or is_starting() changes. On the group's worker, before or after
  /// set_stores().
  virtual void set_service(GroupId group, grpc::Service* service) = 0;
  /// Stops listening, and waits up to 3 s until the running calls have their responses. Not on a
  /// worker.
  virtual void drain() = 0;
  /// Ends all calls and closes all ports, and waits for that. Not on a worker. Idempotent. Later
  /// calls of the methods above do nothing.
  virtual void stop() = 0;

  /// What an operator must mend, one sentence each: ports that cannot be bound or admit nobody. Any
  /// thread.
  virtual std::vector<std::string> problems() const = 0;
  /// The stores that have refused a connection within the last minute, because of the limits for
  /// memory and file descriptors. Ascending. Any thread.
  virtual std::vector<GroupId> refusing() const = 0;
  /// The number of calls that this node has accepted only because it is permissive. Any thread.
  virtual uint64_t insecure_calls() const = 0;
  /// The part of PortOptions::bytes_max that is in use. Any thread.
  virtual uint64_t memory_bytes() const = 0;
  /// In Prometheus text format. Any thread.
  virtual std::string metrics() const = 0;
};

}  // namespace multiraft::etcd

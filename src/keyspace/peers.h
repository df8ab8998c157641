#pragma once
// The other nodes, as one worker sees them.

#include <cstdint>
#include <string>
#include <utility>

#include "base/call_payload.h"
#include "base/task.h"
#include "host/patience.h"
#include "multiraft/bytes.h"
#include "multiraft/status.h"
#include "multiraft/types.h"

namespace multiraft::keyspace {

/// One per worker, used on its thread. Every node that can take part in a cluster serves ask(),
/// whatever the cluster version is.
class Peers {
 public:
  virtual ~Peers() = default;

  virtual uint32_t cluster_version() const = 0;
  /// The lasting version of this node's copy of the registry.
  virtual uint64_t registry_version() const { return 0; }
  /// True if the node has sent no pulse for an election timeout, so that its groups elect other
  /// leaders. Cheap. A call that waits for a node checks this every kSilenceLookNs.
  virtual bool is_silent(NodeId node) const = 0;
  /// The host at which this node reaches the other's Raft port, as in a URL; empty if unknown.
  virtual std::string host_of(NodeId node) const = 0;
  /// 0 if it is not known.
  virtual int64_t round_trip_ns(NodeId /*node*/) const { return 0; }
  /// See nodes::ContactTable::time_limit_ns().
  virtual int64_t time_limit_ns(int64_t nearby_ns, int /*round_trips*/) const { return nearby_ns; }
  /// Sends a request on the connection between the nodes, behind Raft's urgent messages. `done`
  /// comes once, after this returns. kUnavailable, kOverloaded, kTooLarge: nothing was delivered.
  /// kUnknownOutcome: the connection broke, or no answer came in time. `timeout_ns` is for nearby
  /// nodes, and grows with the distance.
  virtual void ask(NodeId node, CallPayload request, int64_t timeout_ns,
                   Callback<void(Result<CallPayload>)> done) = 0;
  /// The same with an exact timeout, and tells the node how long the request may wait there.
  virtual void ask_within(host::PeerPatience, NodeId node, CallPayload request, int64_t timeout_ns,
                          Callback<void(Result<CallPayload>)> done) {
    ask(node, std::move(request), timeout_ns, std::move(done));
  }
};

inline constexpr int64_t kSilenceLookNs = 50'000'000;

}  // namespace multiraft::keyspace

#pragma once
// Peers on the connections and the pulses of a NodeHost.

#include <cstdint>
#include <string>

#include "base/call_payload.h"
#include "keyspace/peers.h"

namespace multiraft::cluster {
class Controller;
}
namespace multiraft::host {
class NodeHost;
}

namespace multiraft::keyspace {

class HostPeers final : public Peers {
 public:
  /// Both must outlive this object, which is used on the thread of `worker`.
  HostPeers(host::NodeHost& host, const cluster::Controller& controller, uint32_t worker)
      : host_(host), controller_(controller), worker_(worker) {}

  uint32_t cluster_version() const override;
  uint64_t registry_version() const override;
  bool is_silent(NodeId node) const override;
  std::string host_of(NodeId node) const override;
  int64_t round_trip_ns(NodeId node) const override;
  int64_t time_limit_ns(int64_t nearby_ns, int round_trips) const override;
  void ask(NodeId node, CallPayload request, int64_t timeout_ns,
           Callback<void(Result<CallPayload>)> done) override;
  void ask_within(host::PeerPatience patience, NodeId node, CallPayload request, int64_t timeout_ns,
                  Callback<void(Result<CallPayload>)> done) override;

 private:
  host::NodeHost& host_;
  const cluster::Controller& controller_;
  const uint32_t worker_;
};

}  // namespace multiraft::keyspace

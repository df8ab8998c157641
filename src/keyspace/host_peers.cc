#include "keyspace/host_peers.h"

#include <utility>

#include "cluster/controller.h"
#include "host/node_host.h"
#include "nodes/node_table.h"

namespace multiraft::keyspace {

uint32_t HostPeers::cluster_version() const { return controller_.view()->cluster_version(); }

uint64_t HostPeers::registry_version() const { return controller_.view()->lasting_version(); }

bool HostPeers::is_silent(NodeId node) const { return host_.is_silent(worker_, node); }

std::string HostPeers::host_of(NodeId node) const {
  const std::optional<env::Address> address = host_.transport().nodes().address(node);
  if (!address) return {};
  const std::string text = address->to_string();
  return text.substr(0, text.rfind(':'));
}

int64_t HostPeers::round_trip_ns(NodeId node) const {
  return host_.transport().nodes().contacts().round_trip_ns(node);
}

int64_t HostPeers::time_limit_ns(int64_t nearby_ns, int round_trips) const {
  return host_.time_limit_ns(nearby_ns, round_trips);
}

void HostPeers::ask(NodeId node, CallPayload request, int64_t timeout_ns,
                    Callback<void(Result<CallPayload>)> done) {
  host_.ask(node, wire::RequestKind::kKeys, std::move(request), timeout_ns, host_.executor(worker_),
            std::move(done));
}

void HostPeers::ask_within(host::PeerPatience patience, NodeId node, CallPayload request,
                           int64_t timeout_ns, Callback<void(Result<CallPayload>)> done) {
  host_.ask_within(patience, node, wire::RequestKind::kKeys, std::move(request), timeout_ns,
                   host_.executor(worker_), std::move(done));
}

}  // namespace multiraft::keyspace

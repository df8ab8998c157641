#pragma once
// A listener that does nothing, for hosts without a controller.

#include "base/call_payload.h"
#include "host/listener.h"

namespace multiraft::host::testing {

/// Derive from it to override what matters. Each test must say what happens on a failed disk.
class QuietListener : public HostListener {
 public:
  void on_leadership(GroupId, const raft::SoftState&, Term) override {}
  void on_conf_state(GroupId, const raft::ConfState&) override {}
  void on_applied(GroupId, LogIndex) override {}
  void on_stray_message(GroupId, NodeId, ReplicaId, ReplicaId) override {}
  void on_request(NodeId, wire::Request, Callback<void(StatusCode, CallPayload)> respond) override {
    respond(StatusCode::kNotFound, {});
  }
  void on_node_down(NodeId) override {}
};

}  // namespace multiraft::host::testing

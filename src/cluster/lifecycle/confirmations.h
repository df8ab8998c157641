#pragma once
// Finds the nodes that may not enforce a change of access yet.

#include <cstdint>

#include "cluster/common/node_context.h"
#include "cluster/lifecycle/unconfirmed.h"

namespace multiraft::cluster {

class TrustLink;

/// See Controller::find_unconfirmed_nodes(). On the controller's executor.
void find_unconfirmed_nodes(NodeContext& context, TrustLink& link, int64_t wait_ns,
                            Callback<void(Unconfirmed)> done);

}  // namespace multiraft::cluster

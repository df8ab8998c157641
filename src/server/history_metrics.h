#pragma once
// The metrics of snapshots, feeds and checkpoints.

#include "node/kv_node.h"
#include "server/metric_families.h"

namespace multiraft::server {

void add_history(const node::KvNodeStats& kv, const service::Health& health, Families& f);

}  // namespace multiraft::server

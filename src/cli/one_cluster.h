#pragma once
// Notices a list of endpoints that leads to two clusters, before a command changes one of them.

#include "client/access.h"

namespace multiraft::cli {

/// Asks the endpoints for their cluster, and keeps the clients of `access` to it. kWrongNode if two
/// disagree, unless the user has given a cluster id. False if none has named a cluster.
/// With `first`, it asks only those after its sender, because the client has passed over the
/// others.
Result<bool> check_one_cluster(env::Environment& env, const client::Access& access,
                               const client::Response* first = nullptr);

}  // namespace multiraft::cli

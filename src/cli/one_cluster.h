#pragma once
// Notices a list of endpoints that leads to two clusters, before a command uses the wrong one.
// Nothing is compared unless the clients of `access` share a ClusterPin.

#include <memory>

#include "client/access.h"

namespace multiraft::cli {

/// Asks the endpoints for their cluster, and keeps the clients of `access` to it. kWrongNode if two
/// disagree, unless the user has given a cluster id. If a client has reached a cluster already, it
/// asks only the later endpoints, because that client has passed over the others. Once they have
/// agreed, it asks none again.
Status check_one_cluster(env::Environment& env, const client::Access& access);

/// Like client::make_client(). But if the first endpoint is down, so that another one chooses the
/// cluster, its calls fail with the error of check_one_cluster().
std::unique_ptr<client::Client> make_checked_client(env::Environment& env, client::Access access,
                                                    const client::Options& options);

}  // namespace multiraft::cli

#pragma once
// Notices a list of endpoints that leads to two clusters, before a command changes one of them.

#include "client/access.h"

namespace multiraft::cli {

/// Asks the endpoints after the one that has sent `first`, because the client has already passed
/// over those before it. kWrongNode if one names another cluster, unless the user has given a
/// cluster id. An endpoint that does not respond is no error.
Status check_one_cluster(env::Environment& env, const client::Access& access,
                         const client::Response& first);

}  // namespace multiraft::cli

#pragma once
// The part of the HTTP API that a rollback uses: scans, transactions and write fences.

#include <optional>

#include "cluster.h"
#include "route.h"

namespace multiraft::backup_sim {

/// These return nothing for a route that they do not know.
std::optional<client::Response> serve_keys(Cluster& cluster, const Route& route);
std::optional<client::Response> serve_fences(Cluster& cluster, const Route& route);

}  // namespace multiraft::backup_sim

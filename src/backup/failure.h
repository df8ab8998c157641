#pragma once
// The reason why a step has failed, with all that a program needs to explain it.

#include <optional>
#include <string_view>

#include "multiraft/client.h"
#include "multiraft/status.h"

namespace multiraft::backup {

/// The response that has refused a request, or else an error: that of the client, kInternal for a
/// response that makes no sense, or that of a consumer.
using Failure = Result<client::Response>;
/// nullopt if the step has succeeded.
using MaybeFailure = std::optional<Failure>;

Status status_of(const Failure& failure);
/// True if the cluster cannot serve the request now, but may later.
bool is_temporary(const Failure& failure);
/// True if the node or the cluster version is too old for the request.
bool is_too_old(const Failure& failure);
/// True if the snapshot has expired, or the changes after a position are gone.
bool is_history_gone(const Failure& failure);
/// True if a node has refused the request with this problem code.
bool has_code(const Failure& failure, std::string_view code);

}  // namespace multiraft::backup

#pragma once
// The reason why a request or a longer step has failed, with all that a tool needs to explain it.

#include <optional>
#include <string>
#include <string_view>

#include "multiraft/client.h"
#include "multiraft/status.h"

namespace multiraft::client_api {

/// The response that has refused a request, or else an error: that of the client, kInternal for a
/// response that makes no sense, or that of a consumer.
using Failure = Result<client::Response>;
/// nullopt if the step has succeeded.
using MaybeFailure = std::optional<Failure>;

/// True if the cluster cannot serve the request now, but may later. For a response, the policy
/// table decides: 408, 421, 429 and every 5xx except 507. A missing upgrade and a revoked
/// certificate are not temporary, because only an operator can end them.
bool is_temporary(const Failure& failure);
/// True if the node or the cluster version is too old for the request.
bool is_too_old(const Failure& failure);
/// True if the snapshot has expired, or the changes after a position are gone.
bool is_history_gone(const Failure& failure);
/// True if a node has refused the request with this problem code.
bool has_code(const Failure& failure, std::string_view code);

/// The error for a refusal with this HTTP status: kUnavailable, kNotFound, kConflict or
/// kInvalidArgument.
Status status_for(int http_status, std::string message);
/// For a request that does no harm when it is applied twice, so kUnknownOutcome becomes
/// kUnavailable. The message names the code, the detail and the node. Only a node's own response
/// gives kNotFound or kConflict.
Status status_of(const Failure& failure);

}  // namespace multiraft::client_api

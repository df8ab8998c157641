#pragma once
// Tells the refusals of a node from those of a proxy in front of it. Only a node knows what has
// happened to a request: a proxy may answer 503 for a write that was applied, and 404 for a key
// that exists.

#include <string>
#include <string_view>

#include "multiraft/client.h"

namespace multiraft::client {

/// The `code` of a node's problem document, as a view into the body. Empty for any other answer.
std::string_view problem_code(const Response& response);
/// The `outcome` of that document, or empty.
std::string_view problem_outcome(const Response& response);
/// True if a node has refused the request and says that it was not applied.
bool is_not_applied(const Response& response);
/// Names the status of a response, and its code or that a proxy has sent it.
std::string describe_refusal(const Response& response);
/// True if a node has refused the client certificate as revoked, so that no retry can help.
bool is_revoked_certificate(const Status& failure);

}  // namespace multiraft::client

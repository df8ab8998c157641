#pragma once
// A header field on which a client relies is obeyed or refused, never ignored. The handlers obey
// what the Guard of their route names; this refuses the rest.

#include <optional>

#include "api/problem.h"
#include "http/message.h"
#include "rest/request_state.h"
#include "rest/routes/route.h"

namespace multiraft::rest {

/// The problem, if the request has a condition, an Idempotency-Key or a description of its body
/// that the route would not obey.
std::optional<api::Problem> unobeyed_safeguard(const Route& route, const http::RequestHead& head);

/// Reads Idempotency-Time and Idempotency-Retry into `state`. Returns what is wrong with them.
std::optional<api::Problem> take_retry_fields(const http::RequestHead& head, RequestState& state);

}  // namespace multiraft::rest

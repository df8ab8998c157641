#pragma once
// The headers Multiraft-Timeout and Multiraft-Leader-Wait.
//
// Only the part of the node that holds a write can know that it will never be applied. So the
// account of a request gets a deadline shortly before the timeout, and each queue refuses what is
// still waiting then. If there is no response at the timeout itself, the client gets one that
// promises nothing: 503 for a read, and 504 for anything else.

#include <optional>

#include "admission/account.h"
#include "api/problem.h"
#include "http/exchange.h"
#include "rest/routes/route.h"

namespace multiraft::rest {

/// Applies the headers to the exchange, and fills in the deadline for its account.
std::optional<api::Problem> take_time_limits(const http::RequestHead& head, Family family,
                                             http::Exchange& exchange,
                                             admission::Deadline& deadline);

/// See http::Handler::time_out().
void fill_timed_out(http::Exchange& late, http::Exchange& substitute);

}  // namespace multiraft::rest

#pragma once
// If-Match, If-None-Match and ETag for users, rules and groups (registry/precondition.h).

#include <cstdint>
#include <string_view>

#include "rest/handlers.h"

namespace multiraft::rest {

/// Reads the two headers. If they are wrong, responds and returns false. `etag_in_body`, without
/// quotes, stands for an If-Match unless the request has one of the headers.
bool take_precondition(Call& call, service::Precondition& precondition,
                       std::string_view etag_in_body = {});

/// Also forbids caching, because the ETag of a group does not cover all of its description.
void add_record_etag(http::Exchange& exchange, uint64_t etag);

}  // namespace multiraft::rest

#pragma once
// Decides whether the tagged fields of a call (base/tagged_fields.h) are sent, and whether a
// request that has arrived with them may be executed. The blocks must be valid.

#include <cstdint>

#include "multiraft/bytes.h"
#include "multiraft/status.h"

namespace multiraft::wire {

/// Prepares `tags` for a node that has announced `peer_version` as its newest cluster version (0:
/// no handshake yet). If the node may be unable to read a block, this clears `tags`, unless one of
/// them is required. In that case it returns kUnavailable, and the request must not be sent.
Status fit_request_tags(SharedBytes& tags, uint32_t peer_version);
/// The same for a response, which has no required fields.
void fit_response_tags(SharedBytes& tags, uint32_t peer_version);

/// kUnsupported if a request has a required field that this binary does not know.
Status check_required_tags(const SharedBytes& tags);

}  // namespace multiraft::wire

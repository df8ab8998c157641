#pragma once
// The check of a store's `client_ca` before it is set.

#include <cstdint>
#include <string_view>

#include "multiraft/status.h"
#include "security/trust.h"

namespace multiraft::security {

/// kInvalidArgument completes a sentence about `pem`: why it cannot be used to verify clients.
Status check_client_authority(std::string_view pem, const Trust& trust, int64_t now);

}  // namespace multiraft::security

#pragma once
// The authority of the clients of one port, which the port's owner chooses.

#include <string_view>

#include "multiraft/status.h"

namespace multiraft::security {

/// kInvalidArgument completes a sentence about `pem`: why it cannot be used to verify clients.
Status check_client_authority(std::string_view pem);

}  // namespace multiraft::security

#pragma once
// The checks of a store's `client_ca` before it is set.

#include <cstdint>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "multiraft/status.h"
#include "multiraft/types.h"
#include "security/trust.h"

namespace multiraft::security {

/// kInvalidArgument completes a sentence about `pem`: why it cannot be used to verify clients.
Status check_client_authority(std::string_view pem, const Trust& trust, int64_t now);

/// The `client_ca` of each store, in PEM.
using ClientCas = std::vector<std::pair<GroupId, std::string>>;

/// A store refuses a client whose chain passes through the CA of another store. This function
/// completes a sentence about `pem`: which of the `stores` could lose clients if `pem` became a
/// `client_ca`. The result is empty if none could.
std::string effect_on_other_stores(std::string_view pem, const ClientCas& stores);

}  // namespace multiraft::security

#pragma once
// The two cases in which backups and restores depart from client_api::is_temporary().

#include "client/api/failure.h"

namespace multiraft::backup {

/// An agent or a feed's consumer runs for months, so it also waits until a full disk has room.
inline bool is_outage(const client_api::Failure& failure) {
  return client_api::is_temporary(failure) || (failure && failure->status == 507);
}

/// The client has tried all endpoints when it returns 421. Nodes with -redirect=false would give
/// the same response again, so the caller has to ask for forwarding, or fail.
inline bool is_worth_resending(const client_api::Failure& failure) {
  return client_api::is_temporary(failure) && !(failure && failure->status == 421);
}

}  // namespace multiraft::backup

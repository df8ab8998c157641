#pragma once
// Makes the response to a change that withdraws access name the nodes that have not confirmed it.

#include "rest/handlers.h"

namespace multiraft::rest {

/// Waits briefly for all nodes, and sets Multiraft-Unconfirmed-Nodes if some are left. Then it
/// calls `respond`, unless the exchange is abandoned. A node without security does not wait.
void await_confirmations(http::ExchangePtr exchange, Callback<void(http::ExchangePtr)> respond);

/// Runs `then` after await_confirmations().
AfterChange once_confirmed(AfterChange then);

}  // namespace multiraft::rest

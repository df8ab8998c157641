#pragma once
// Passes a long answer of another node on to a client that can reach only this node.

#include <vector>

#include "http/exchange.h"
#include "rest/forwarder.h"
#include "service/service.h"

namespace multiraft::rest {

/// Repeats the exchange's GET at one member after the other, until one answers it itself. The body
/// is read only as fast as the client takes it.
void relay_stream(Forwarder& forwarder, http::ExchangePtr exchange,
                  const std::vector<service::MemberAddress>& members);

}  // namespace multiraft::rest

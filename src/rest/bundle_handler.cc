// POST /v1/bundle. RestHandler gets each request of the bundle as if it had arrived on its own.

#include "http/bundle.h"
#include "rest/handlers.h"

namespace multiraft::rest {

void run_bundle(Call& call) {
  std::vector<http::BundledRequest>& requests = call.context.bundled;
  if (std::string wrong = http::parse_bundle(call.head, call.body, requests); !wrong.empty()) {
    return send_problem(*call.exchange, std::move(wrong));
  }
  // The requests take their own places before start() returns, so this room is still free for them.
  if (!call.context.key_requests.take(call.caller.account, requests.size())) {
    return send_problem(*call.exchange,
                        api::overloaded("too many requests are in progress, so no request of the "
                                        "bundle was executed: retry in a moment"));
  }
  if (http::Bundle::start(*call.exchange, requests)) return;
  send_problem(*call.exchange,
               api::overloaded("the memory for requests and responses is full, so no request of "
                               "the bundle was executed: retry in a moment"));
}

}  // namespace multiraft::rest

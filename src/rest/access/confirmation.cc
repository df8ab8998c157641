#include "rest/access/confirmation.h"

#include <algorithm>
#include <string>
#include <utility>

namespace multiraft::rest {
namespace {

/// By then a node that has heard of the change either enforces it or refuses users.
constexpr int64_t kConfirmationNs = 2 * env::kSecond;

/// The change is committed, so the wait must not turn its response into a timeout.
int64_t wait_ns_of(http::Exchange& exchange) {
  const std::optional<env::MonotonicTime> deadline = state_of(exchange).respond_by;
  const int64_t wait_ns = context_of(exchange).router.peers().time_limit_ns(kConfirmationNs, 2);
  if (!deadline) return wait_ns;
  const int64_t left_ns = *deadline - context_of(exchange).env.clock().now();
  return std::clamp<int64_t>(left_ns / 2, 0, wait_ns);
}

}  // namespace

void await_confirmations(http::ExchangePtr exchange, Callback<void(http::ExchangePtr)> respond) {
  Context& context = context_of(*exchange);
  if (context.options.security == nullptr) return respond(std::move(exchange));
  const int64_t wait_ns = wait_ns_of(*exchange);
  auto report = [exchange = std::move(exchange), respond = std::move(respond)](
                    const service::Administration::Unconfirmed& found) mutable {
    if (exchange->is_abandoned()) return;
    std::string list;
    for (const NodeId node : found.nodes) list += (list.empty() ? "" : ", ") + to_string(node);
    if (!list.empty()) exchange->response.add_header("Multiraft-Unconfirmed-Nodes", list);
    if (!list.empty() && found.seconds_max) {
      exchange->response.add_header("Multiraft-Unconfirmed-Seconds",
                                    std::to_string(*found.seconds_max));
    }
    respond(std::move(exchange));
  };
  context.admin.find_unconfirmed_nodes(wait_ns, std::move(report));
}

AfterChange once_confirmed(AfterChange then) {
  return [then = std::move(then)](http::ExchangePtr exchange,
                                  const service::ChangeAnswer& answer) mutable {
    await_confirmations(std::move(exchange),
                        [next = std::move(then), answer](http::ExchangePtr waiting) mutable {
                          next(std::move(waiting), answer);
                        });
  };
}

}  // namespace multiraft::rest

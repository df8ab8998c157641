// GET /v1/traffic, and "?node=". A browser can only ask the node that has served its page, so that
// node fetches what others know.

#include <algorithm>
#include <string>
#include <utility>
#include <vector>

#include "base/limits.h"
#include "rest/handlers.h"
#include "rest/redirect.h"

namespace multiraft::rest {

void show_traffic(Call& call) {
  uint64_t limit = TrafficHistory::kSamplesMax;
  std::string wrong = call.query.take_number("limit", 1, TrafficHistory::kSamplesMax, limit);
  if (!wrong.empty()) return send_problem(*call.exchange, std::move(wrong));
  if (ask_named_node(call, "/v1/traffic?limit=" + std::to_string(limit))) return;
  send_json(*call.exchange, call.context.traffic.text(call.context.service.node(), limit));
}

bool ask_named_node(Call& call, std::string target) {
  uint64_t node = call.context.service.node().value;
  if (std::string wrong = call.query.take_number("node", 1, limits::kNodeIdMax, node);
      !wrong.empty()) {
    send_problem(*call.exchange, std::move(wrong));
    return true;
  }
  if (node == call.context.service.node().value) return false;
  call.exchange->target = std::move(target);
  state_of(*call.exchange).forward =
      request_to_forward(call.head, call.exchange->target, {}, call.exchange->request_id);
  call.context.service.list_nodes(
      [id = NodeId(node), exchange = std::move(call.exchange)](
          const service::Reply<std::vector<service::NodeInfo>>& reply) mutable {
        if (exchange->is_abandoned()) return;
        service::Error error{
            StatusCode::kNotFound, "there is no node " + to_string(id), {}, "no_such_node"};
        if (!reply.is_ok()) {
          error = reply.error();
        } else if (const auto found = std::ranges::find(reply.value(), id, &service::NodeInfo::id);
                   found != reply.value().end()) {
          error = {StatusCode::kUnavailable, "node " + to_string(id) + " is unreachable", {}};
          if (found->state != "dead" && found->state != "suspect") {
            error.members = {{id, found->api_address}};
            return forward_request(std::move(exchange), error);
          }
        }
        send_problem(*exchange, api::status_problem(error, NodeId(), true));
      });
  return true;
}

}  // namespace multiraft::rest

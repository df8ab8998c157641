// The part of RestHandler for GET /v1/traffic, and for "?node=". A browser can only ask the node
// that has served its page, so that node fetches what others know.

#include <algorithm>
#include <string>
#include <utility>
#include <vector>

#include "base/limits.h"
#include "rest/redirect.h"
#include "rest/rest_handler.h"

namespace multiraft::rest {

void RestHandler::traffic(Call& call) {
  uint64_t limit = TrafficHistory::kSamplesMax;
  std::string wrong = call.query.take_number("limit", 1, TrafficHistory::kSamplesMax, limit);
  if (!wrong.empty()) return refuse_with(*call.exchange, std::move(wrong));
  if (ask_named_node(call, "/v1/traffic?limit=" + std::to_string(limit))) return;
  fill_text(*call.exchange, kJsonType, config_.traffic->text(service_.node(), limit));
  call.exchange->finish();
}

bool RestHandler::ask_named_node(Call& call, std::string target) {
  uint64_t node = service_.node().value;
  if (std::string wrong = call.query.take_number("node", 1, limits::kNodeIdMax, node);
      !wrong.empty()) {
    refuse_with(*call.exchange, std::move(wrong));
    return true;
  }
  if (node == service_.node().value) return false;
  call.exchange->target = std::move(target);
  state_of(*call.exchange).forward =
      request_to_forward(call.head, call.exchange->target, {}, call.exchange->request_id);
  service_.list_nodes([this, id = NodeId(node), exchange = std::move(call.exchange)](
                          const service::Reply<std::vector<service::NodeInfo>>& reply) mutable {
    if (exchange->is_abandoned()) return;
    service::Error error{
        StatusCode::kNotFound, "there is no node " + to_string(id), {}, "no_such_node"};
    if (!reply.is_ok()) {
      error = reply.error();
    } else if (const auto found = std::ranges::find(reply.value(), id, &service::NodeInfo::id);
               found != reply.value().end()) {
      error = {StatusCode::kUnavailable, "node " + to_string(id) + " is silent", {}};
      if (found->state != "dead" && found->state != "suspect") {
        error.members = {{id, found->api_address}};
        return forward(std::move(exchange), error);
      }
    }
    refuse_with(*exchange, api::status_problem(error, NodeId(), true));
  });
  return true;
}

}  // namespace multiraft::rest

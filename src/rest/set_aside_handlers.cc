// /v1/nodes/{id}/set-aside: the copies that recoveries have set aside on a node.

#include <string>
#include <utility>

#include "rest/handlers.h"
#include "rest/operation_text.h"

namespace multiraft::rest {
namespace {

/// Each item needs a file to be opened, and may contain two keys.
constexpr uint64_t kSetAsidePageMax = 100;

/// Like if_ok(), for a request that may have to be forwarded to the node with the copies.
template <class Then>
auto if_ok_or_elsewhere(http::ExchangePtr exchange, Then then) {
  return [exchange = std::move(exchange), then](auto reply) mutable -> void {
    if (exchange->is_abandoned()) return;
    if (!reply.is_ok() && forward_if_elsewhere(exchange, reply.error())) return;
    if_ok(std::move(exchange), then)(std::move(reply));
  };
}

}  // namespace

void list_set_aside(Call& call) {
  NodeId node;
  if (!take_id(call, "no_such_node", node.value)) return;
  uint64_t limit = kSetAsidePageMax;
  std::string wrong = call.query.take_number("limit", 1, kSetAsidePageMax, limit);
  if (!wrong.empty()) return send_problem(*call.exchange, std::move(wrong));
  const std::string* token = call.query.find("page_token");
  const auto send = [](const http::ExchangePtr& exchange, const service::SetAsidePage& page) {
    send_json(*exchange, set_aside_text(page));
  };
  call.context.admin.list_set_aside(call.caller, node, token ? *token : "", limit,
                                    if_ok_or_elsewhere(std::move(call.exchange), send));
}

void send_set_aside(Call& call) {
  NodeId node;
  if (!take_id(call, "no_such_node", node.value)) return;
  // The exchange owns the stream, so it exists whenever the stream wakes it.
  Task wake = [stream = &*call.exchange] { stream->resume(); };
  call.context.admin.read_set_aside(call.caller, node, std::string(call.path.item), std::move(wake),
                                    then_send_backup(call));
}

void delete_set_aside(Call& call) {
  NodeId node;
  if (!take_id(call, "no_such_node", node.value)) return;
  call.context.admin.delete_set_aside(
      call.caller, node, std::string(call.path.item),
      if_ok_or_elsewhere(std::move(call.exchange), then_no_content));
}

}  // namespace multiraft::rest

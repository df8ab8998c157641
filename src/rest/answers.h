#pragma once
// Ends requests: with a text, a problem, the reply of the service, or the answer of another node.
// Except for fill_error(), everything here finishes the exchange.

#include <string>
#include <utility>

#include "keyspace/router.h"
#include "rest/in_turn.h"
#include "rest/request_state.h"

namespace multiraft::rest {

void send_text(http::Exchange& exchange, std::string_view type, std::string text);
void send_json(http::Exchange& exchange, std::string text);
void send_no_content(http::Exchange& exchange);
void send_problem(http::Exchange& exchange, const api::Problem& problem);
/// Answers that the request is wrong.
void send_problem(http::Exchange& exchange, std::string wrong);
/// Fills the response with an error, or with a redirect if another node must be asked.
void fill_error(http::Exchange& exchange, const service::Error& error, NodeId leader);
void send_error(http::Exchange& exchange, const service::Error& error, NodeId leader = {});

/// Adds Multiraft-Time, which clients send back as Idempotency-Time.
void add_time(http::Exchange& exchange);

/// Counts memory until the request is answered. If there is none, answers and returns false.
bool hold_bytes(http::Exchange& exchange, size_t bytes);

/// Sends RequestState::forward to one of the members that the error names, and passes the answer
/// on.
void forward_request(http::ExchangePtr exchange, const service::Error& error);
/// If the error names other nodes and the request is to be forwarded, does that and takes the
/// exchange. Otherwise returns false.
bool forward_if_elsewhere(http::ExchangePtr& exchange, const service::Error& error);

/// `on_value(exchange, value)` fills the response, unless the reply is an error.
template <auto on_value, class T>
void send_reply(http::ExchangePtr exchange, service::Reply<T>& reply) {
  add_position(*exchange, reply.position);
  if (!reply.is_ok()) return send_error(*exchange, reply.error(), reply.position.leader);
  if (const ResponseSize size = size_of(*exchange, reply.value()); size.is_large()) {
    return respond_in_turn(
        std::move(exchange), size,
        [value = std::get<T>(std::move(reply.result))](const http::ExchangePtr& waiting) {
          on_value(*waiting, value);
          waiting->finish();
        });
  }
  on_value(*exchange, reply.value());
  exchange->finish();
}

/// Makes a callback for a reply about a group, which may be on another node.
template <auto on_value>
auto answer_with(http::ExchangePtr exchange) {
  // Captures one pointer, so it fits into a Callback without an allocation.
  return [exchange = std::move(exchange)](auto&& reply) mutable -> void {
    if (exchange->is_abandoned()) return;
    if (!reply.is_ok() && forward_if_elsewhere(exchange, reply.error())) return;
    send_reply<on_value>(std::move(exchange), reply);
  };
}

/// The same for a reply of the router.
template <auto on_value>
auto answer_routed_with(http::ExchangePtr exchange) {
  return [exchange = std::move(exchange)](auto&& reply) mutable -> void {
    if (exchange->is_abandoned()) return;
    add_range(*exchange, reply.range);
    send_reply<on_value>(std::move(exchange), reply);
  };
}

/// Makes a callback for a reply about the cluster. It answers an error itself, and otherwise leaves
/// the answer to `then(exchange, value)`, which runs in turn.
template <class Then>
auto if_ok(http::ExchangePtr exchange, Then then) {
  return [exchange = std::move(exchange), then = std::move(then)](auto reply) mutable -> void {
    if (exchange->is_abandoned()) return;
    if (!reply.is_ok()) return send_error(*exchange, reply.error(), reply.error().leader);
    respond_in_turn(
        std::move(exchange), {},
        [then = std::move(then), reply = std::move(reply)](http::ExchangePtr waiting) mutable {
          then(std::move(waiting), reply.value());
        });
  };
}

/// The same, if the answer is the JSON that `text_of(value)` returns.
template <class TextOf>
auto json_if_ok(http::ExchangePtr exchange, TextOf text_of) {
  return if_ok(std::move(exchange), [text_of](http::ExchangePtr waiting, const auto& value) {
    send_json(*waiting, text_of(value));
  });
}

}  // namespace multiraft::rest

// The requests below /v1/feeds. A feed is read by a watch with checkpoints (watch/).

#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "api/json_body.h"
#include "api/text.h"
#include "http/uri.h"
#include "keyspace/history/feeds.h"
#include "rest/handlers.h"
#include "rest/history/requests.h"
#include "rest/listing.h"
#include "rest/watch/position_text.h"

namespace multiraft::rest {
namespace {

std::string feed_text(const keyspace::FeedStatus& feed) {
  std::string out;
  api::append_quoted(out += "{\"name\":", feed.definition.name);
  append_span(out, feed.definition.start, feed.definition.end);
  api::append_quoted(out += ",\"user\":", feed.definition.user);
  api::append_quoted(out += ",\"state\":", feed.is_lost ? "lost" : "active");
  out += ",\"history_bytes\":" + std::to_string(feed.history_bytes);
  return out + ",\"lag_seconds\":" + std::to_string(feed.lag_seconds) + "}\n";
}

std::string feed_list_text(const std::vector<keyspace::FeedStatus>& feeds) {
  std::string text = "{\"feeds\":[";
  for (const keyspace::FeedStatus& feed : feeds) append_to_list(text, feed_text(feed));
  return end_page(std::move(text));
}

/// Makes a callback that answers with the error, or calls `then(exchange, value)` in turn.
template <class Then>
auto if_feeds_reply_ok(http::ExchangePtr exchange, Then then) {
  return [exchange = std::move(exchange), then = std::move(then)](auto reply) mutable -> void {
    if (exchange->is_abandoned()) return;
    if (reply.is_ok()) return if_ok(std::move(exchange), std::move(then))(std::move(reply));
    add_range(*exchange, reply.range);
    send_history_error(*exchange, reply.error());
  };
}

template <class TextOf>
auto feeds_json_if_ok(http::ExchangePtr exchange, TextOf text_of) {
  const auto send = [text_of](http::ExchangePtr waiting, const auto& value) {
    // The response differs by user, so caches must not keep it.
    waiting->response.add_header("Cache-Control", "no-store");
    send_json(*waiting, text_of(value));
  };
  return if_feeds_reply_ok(std::move(exchange), send);
}

/// Feeds checks the name. No feed has an empty one, which stands for a malformed one here.
std::string feed_name_of(const Call& call) {
  std::string name;
  return http::percent_decode(call.path.name, name) ? name : std::string();
}

void acknowledge_position(http::ExchangePtr exchange, const Caller& caller,
                          const keyspace::FeedDefinition& feed, std::string_view id) {
  // Only an id that names its history and its span can be checked. A wrong one would release
  // changes that the consumer has not received.
  const std::optional<EventId> parts = split_id(id);
  std::optional<keyspace::WatchPosition> position;
  if (parts && parts->names_span && !parts->history.empty()) {
    position = parse_position(parts->position, feed.start, feed.end);
  }
  if (!parts || !position) {
    return send_problem(*exchange,
                        "\"position\" does not belong to this feed: it must come from a snapshot, "
                        "or from a watch with \"checkpoint\", of exactly the keys of the feed");
  }
  const std::optional<std::string> history = keyspace_history(*exchange);
  if (!history) return;
  if (parts->history != *history) return send_problem(*exchange, api::other_history());
  if (!hold_bytes(*exchange, memory_bytes_of(*position))) return;
  keyspace::Feeds& feeds = context_of(*exchange).router.feeds();
  feeds.acknowledge(caller, feed.name, std::move(*position), no_content_if_ok(std::move(exchange)));
}

}  // namespace

void list_feeds(Call& call) {
  call.context.router.feeds().list(call.caller,
                                   feeds_json_if_ok(std::move(call.exchange), feed_list_text));
}

void show_feed(Call& call) {
  call.context.router.feeds().status(call.caller, feed_name_of(call),
                                     feeds_json_if_ok(std::move(call.exchange), feed_text));
}

void put_feed(Call& call) {
  api::FeedBody body;
  KeyBounds span;
  std::string wrong = api::parse_feed_body(call.body, body);
  if (wrong.empty()) wrong = take_span(std::move(body.span), span);
  if (!wrong.empty()) return send_problem(*call.exchange, std::move(wrong));
  call.context.router.feeds().create(
      call.caller,
      {feed_name_of(call), std::move(span.start), std::move(span.end), std::move(body.user)},
      feeds_json_if_ok(std::move(call.exchange), feed_text));
}

void delete_feed(Call& call) {
  call.context.router.feeds().remove(call.caller, feed_name_of(call),
                                     no_content_if_ok(std::move(call.exchange)));
}

void acknowledge_feed(Call& call) {
  std::string id;
  std::string wrong = api::parse_position_body(call.body, id);
  if (wrong.empty() && id.empty()) wrong = "the field \"position\" is missing";
  if (!wrong.empty()) return send_problem(*call.exchange, std::move(wrong));
  auto acknowledge = [caller = call.caller, id = std::move(id)](
                         http::ExchangePtr exchange, const keyspace::FeedDefinition& feed) {
    acknowledge_position(std::move(exchange), caller, feed, id);
  };
  call.context.router.feeds().definition(
      call.caller, feed_name_of(call),
      if_feeds_reply_ok(std::move(call.exchange), std::move(acknowledge)));
}

void restart_feed(Call& call) {
  call.context.router.feeds().restart(call.caller, feed_name_of(call),
                                      no_content_if_ok(std::move(call.exchange)));
}

}  // namespace multiraft::rest

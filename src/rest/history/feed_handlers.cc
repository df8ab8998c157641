// The requests below /v1/feeds.

#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "api/json_body.h"
#include "api/text.h"
#include "http/uri.h"
#include "keyspace/history/feeds.h"
#include "kv/snapshot_format.h"
#include "responses/history.h"
#include "responses/writer.h"
#include "rest/handlers.h"
#include "rest/history/requests.h"
#include "rest/request_state.h"
#include "rest/watch/event_streams.h"
#include "rest/watch/position_text.h"

namespace multiraft::rest {
namespace {

responses::Feed feed_response(const keyspace::FeedStatus& feed) {
  const keyspace::FeedDefinition& definition = feed.definition;
  responses::Feed out{.name = definition.name,
                      .span = span_response(definition.start, definition.end),
                      .user = definition.user,
                      .state = feed.is_lost ? "lost" : "active",
                      .history_bytes = feed.history_bytes,
                      .lag_seconds = feed.lag_seconds,
                      .compact = definition.compact};
  if (definition.compact) out.has_consumer = feed.has_consumer;
  if (feed.awaits_copy) out.awaits_copy = true;
  if (feed.is_created_by_user) out.created_by_user = true;
  out.slowest_part = feed.slowest_part;
  out.checkpoint_age_seconds = feed.checkpoint_age_seconds;
  if (!feed.parts.empty()) out.parts.emplace();
  for (uint32_t i = 0; i < feed.parts.size(); ++i) {
    const keyspace::FeedKeys keys = keyspace::keys_of(definition, i).value();
    out.parts->push_back({responses::unless_empty(keys.start), responses::unless_empty(keys.end),
                          feed.parts[i].has_consumer});
    if (feed.parts[i].awaits_copy) out.parts->back().awaits_copy = true;
  }
  if (feed.is_lost) {
    constexpr std::string_view kReasons[] = {"unknown", "history_limit", "disk_space",
                                             "large_write"};
    out.lost_reason = kReasons[static_cast<size_t>(feed.loss)];
    out.lost_detail = keyspace::explain_loss(feed.loss);
  }
  return out;
}

responses::Feeds feeds_response(const std::vector<keyspace::FeedStatus>& feeds) {
  responses::Feeds out;
  for (const keyspace::FeedStatus& feed : feeds) out.feeds.push_back(feed_response(feed));
  return out;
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

template <class ResponseOf>
auto feeds_json_if_ok(http::ExchangePtr exchange, ResponseOf response_of) {
  const auto send = [response_of](http::ExchangePtr waiting, const auto& value) {
    // The response differs by user, so caches must not keep it.
    waiting->response.add_header("Cache-Control", "no-store");
    send_json(*waiting, responses::body_text(response_of(value)));
  };
  return if_feeds_reply_ok(std::move(exchange), send);
}

/// Feeds checks the name. No feed has an empty one, which stands for a malformed one here.
std::string feed_name_of(const Call& call) {
  std::string name;
  return http::percent_decode(call.path.name, name) ? name : std::string();
}

/// The parts of a feed count their sessions separately, so the text also names the part.
std::string session_suffix(keyspace::FeedPart part) {
  return part ? "/" + std::to_string(*part) : std::string();
}

/// False unless the text is that of a session of `session.part`.
bool parse_session(std::string_view text, keyspace::FeedSession& session) {
  const std::string suffix = session_suffix(session.part);
  if (!text.ends_with(suffix)) return false;
  text.remove_suffix(suffix.size());
  return api::parse_number(text, session.number) && session.number != 0;
}

/// A request of a consumer, with the feed that it is for.
struct ConsumerRequest {
  Caller caller;
  api::ConsumerBody body;
  keyspace::FeedDefinition feed = {};
  keyspace::FeedKeys keys = {};  ///< Of the part, or of the whole feed.
  std::string history = {};
  keyspace::WatchPosition position = {};  ///< Empty if the body has none.
  keyspace::FeedSession session = {};     ///< With the consumer that the position names.
  int64_t checkpoint_ns = keyspace::FeedReading().checkpoint_ns;
};

/// If the position is wrong, responds and returns false.
bool take_feed_position(http::Exchange& exchange, ConsumerRequest& request) {
  std::optional<std::string> history = keyspace_history(exchange);
  if (!history) return false;
  request.history = std::move(*history);
  if (request.body.position.empty()) return true;
  // Only an id that names its history and its span can be checked. A wrong one would release
  // changes that the consumer has not received.
  const std::optional<EventId> parts = split_id(request.body.position);
  std::optional<keyspace::WatchPosition> position;
  if (parts && parts->names_span && !parts->history.empty()) {
    position = parse_position(parts->position, request.keys.start, request.keys.end);
  }
  if (!position && !request.feed.parts.empty()) {
    send_problem(exchange,
                 "\"position\" does not belong to this part of the feed: store one position for "
                 "each part, and send it with the \"part\" from which it came");
    return false;
  }
  if (!parts || !position) {
    send_problem(
        exchange,
        "\"position\" does not belong to this feed: it, or a Last-Event-ID in its place, must come "
        "from the feed, from a snapshot, or from a watch with \"checkpoint\", of exactly the keys "
        "of the feed");
    return false;
  }
  if (parts->history != request.history) {
    send_problem(exchange, api::other_history());
    return false;
  }
  request.position = std::move(*position);
  request.session.consumer = parts->consumer;
  return hold_bytes(exchange, memory_bytes_of(request.position));
}

/// The position may come from a node whose registry has a newer epoch than the one here.
void check_feed_position(http::ExchangePtr exchange, ConsumerRequest request,
                         void (*then)(http::ExchangePtr, ConsumerRequest)) {
  service::Service& service = context_of(*exchange).service;
  const std::string_view named = split_id(request.body.position).value_or(EventId()).history;
  const bool is_known = named.empty() || named == service.history_of(kFirstRangeGroup);
  auto check = [exchange = std::move(exchange), request = std::move(request),
                then](const service::Reply<service::Done>& refreshed) mutable {
    if (exchange->is_abandoned()) return;
    if (!refreshed.is_ok()) return send_history_error(*exchange, refreshed.error());
    if (take_feed_position(*exchange, request)) then(std::move(exchange), std::move(request));
  };
  is_known ? check({service::Done{}}) : service.refresh_history(std::move(check));
}

void take_consumer_request(Call& call, api::ConsumerCall kind,
                           void (*then)(http::ExchangePtr, ConsumerRequest)) {
  ConsumerRequest request{call.caller, {}};
  const api::ConsumerBody& body = request.body;
  std::string wrong = api::parse_consumer_body(call.body, kind, request.body);
  // A client that reconnects repeats its request and sends the last event that it has received.
  if (kind == api::ConsumerCall::kRead && !call.head.last_event_id.empty()) {
    request.body.position = call.head.last_event_id;
  }
  if (wrong.empty() && kind == api::ConsumerCall::kAcknowledge && body.position.empty()) {
    wrong = "the field \"position\" is missing";
  }
  request.session.part = body.part;
  if (wrong.empty() && !body.session.empty() && !parse_session(body.session, request.session)) {
    wrong = "\"session\" must be the text that POST /v1/feeds/NAME/open has returned";
    if (body.part || body.session.contains('/')) wrong += " for the same \"part\"";
  }
  if (body.part) request.checkpoint_ns = 0;
  if (wrong.empty() && !body.checkpoint.empty()) {
    wrong = take_checkpoint_interval(body.checkpoint, request.checkpoint_ns);
  }
  if (!wrong.empty()) return send_problem(*call.exchange, std::move(wrong));
  // A feed needs the leaders of all its ranges, even if the client accepts redirects.
  request.caller.forwarded = false;
  auto proceed = [request = std::move(request), then](
                     http::ExchangePtr exchange, const keyspace::FeedDefinition& feed) mutable {
    const service::Reply<keyspace::FeedKeys> keys = keyspace::keys_of(feed, request.body.part);
    if (!keys.is_ok()) return send_history_error(*exchange, keys.error());
    request.feed = feed;
    request.keys = keys.value();
    check_feed_position(std::move(exchange), std::move(request), then);
  };
  call.context.router.feeds().definition(
      call.caller, feed_name_of(call),
      if_feeds_reply_ok(std::move(call.exchange), std::move(proceed)));
}

void begin_feed_session(http::ExchangePtr exchange, ConsumerRequest request) {
  const auto response_of =
      [is_compact = request.feed.compact.value_or(false)](const keyspace::FeedSession& session) {
        return responses::FeedSession{std::to_string(session.number) + session_suffix(session.part),
                                      is_compact};
      };
  keyspace::Feeds& feeds = context_of(*exchange).router.feeds();
  const std::string& instance = request.body.instance;
  feeds.open(request.caller, request.feed.name,
             {!request.position.empty(), request.session.consumer, request.body.takes_over,
              instance.empty() ? 0 : kv::crc64(instance) | 1, request.body.part},
             feeds_json_if_ok(std::move(exchange), response_of));
}

void stream_feed(http::ExchangePtr exchange, ConsumerRequest request) {
  Context& context = context_of(*exchange);
  // The exchange owns the stream, which owns the watch. So the exchange exists whenever this runs.
  Task wake = [&waiting = *exchange] { waiting.resume(); };
  auto opened = [&context, keys = request.keys, history = request.history,
                 consumer = request.session.consumer,
                 exchange = std::move(exchange)](keyspace::Routed<keyspace::FeedStream> reply) {
    if (exchange->is_abandoned()) return;
    IdFormat ids = IdFormat::of_span(keys.start, keys.end);
    if (!reply.is_ok()) {
      if (reply.error().reason == keyspace::kTooManyRanges)
        return send_problem(*exchange, ids.too_long());
      add_range(*exchange, reply.range);
      return send_history_error(*exchange, reply.error());
    }
    keyspace::FeedStream stream = std::get<0>(std::move(reply.result));
    ids =
        IdFormat::of_span(keys.start, keys.end, stream.consumer != 0 ? stream.consumer : consumer);
    ids.prefix = history_prefix(history);
    if (!ids.id_of(stream.changes->position())) return send_problem(*exchange, ids.too_long());
    exchange->response.add_header("Multiraft-History", history);
    send_events(*exchange, std::make_unique<MergedStream>(
                               std::move(stream.changes), MergedStream::Form::kCheckpoints,
                               std::move(ids), /*is_new=*/true, *exchange, context.forwarder));
    exchange->finish();
  };
  context.router.feeds().read(
      request.caller, request.feed.name,
      {std::move(request.position), request.session.number, request.checkpoint_ns,
       request.body.reports_idle, kLongPositionRangesMax, request.body.part},
      std::move(wake), std::move(opened));
}

void acknowledge_position(http::ExchangePtr exchange, ConsumerRequest request) {
  keyspace::Feeds& feeds = context_of(*exchange).router.feeds();
  feeds.acknowledge(request.caller, request.feed.name, std::move(request.position), request.session,
                    no_content_if_ok(std::move(exchange)));
}

}  // namespace

void list_feeds(Call& call) {
  call.context.router.feeds().list(call.caller,
                                   feeds_json_if_ok(std::move(call.exchange), feeds_response));
}

void show_feed(Call& call) {
  call.context.router.feeds().status(call.caller, feed_name_of(call),
                                     feeds_json_if_ok(std::move(call.exchange), feed_response));
}

void put_feed(Call& call) {
  api::FeedBody body;
  KeyBounds span;
  std::string wrong = api::parse_feed_body(call.body, body);
  if (wrong.empty()) wrong = take_span(std::move(body.span), span);
  if (!wrong.empty()) return send_problem(*call.exchange, std::move(wrong));
  call.context.router.feeds().create(
      call.caller,
      {feed_name_of(call), std::move(span.start), std::move(span.end), std::move(body.user),
       body.compact, std::move(body.parts)},
      feeds_json_if_ok(std::move(call.exchange), feed_response));
}

void delete_feed(Call& call) {
  call.context.router.feeds().remove(call.caller, feed_name_of(call),
                                     no_content_if_ok(std::move(call.exchange)));
}

void open_feed(Call& call) {
  take_consumer_request(call, api::ConsumerCall::kOpen, begin_feed_session);
}

void read_feed(Call& call) {
  state_of(*call.exchange).wants_heartbeats = call.head.wants_heartbeats;
  take_consumer_request(call, api::ConsumerCall::kRead, stream_feed);
}

void acknowledge_feed(Call& call) {
  take_consumer_request(call, api::ConsumerCall::kAcknowledge, acknowledge_position);
}

void restart_feed(Call& call) {
  call.context.router.feeds().restart(call.caller, feed_name_of(call),
                                      no_content_if_ok(std::move(call.exchange)));
}

}  // namespace multiraft::rest

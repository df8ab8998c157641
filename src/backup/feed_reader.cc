#include "backup/feed_reader.h"

#include <boost/json/serialize.hpp>
#include <utility>
#include <vector>

#include "backup/retrying_client.h"
#include "base/backoff.h"
#include "base/base64.h"
#include "responses/history.h"
#include "responses/reader.h"

namespace multiraft::backup {
namespace {

namespace json = boost::json;

/// Each acknowledgement writes to the ranges.
constexpr int64_t kProgressIntervalNs = env::kSecond;

client::Request request_with(std::string method, std::string target, const json::value& body = {}) {
  if (body.is_null()) return {std::move(method), std::move(target), {}, {}, {}};
  return {std::move(method), std::move(target), {}, json::serialize(body), "application/json"};
}

/// Asks for a JSON object that has the field `required`.
MaybeFailure get_object(client::Client& client, const client::Request& request,
                        std::string_view required, json::value& document) {
  Result<client::Response> response = client.call(request);
  if (!response || response->status != 200) return response;
  document = responses::parse_json(response->body);
  if (responses::find_field(document, required) != nullptr) return std::nullopt;
  return Status(StatusCode::kInternal, "the response from " + response->endpoint + " lacks \"" +
                                           std::string(required) +
                                           "\"; check the endpoint and any proxy before it");
}

MaybeFailure post_to_feed(client::Client& client, std::string target, const json::value& body) {
  Result<client::Response> response = client.call(request_with("POST", std::move(target), body));
  return response && response->status == 204 ? MaybeFailure() : std::move(response);
}

template <class Response>
MaybeFailure get_response(client::Client& client, const client::Request& request,
                          std::string_view required, Response& response) {
  json::value document;
  MaybeFailure failure = get_object(client, request, required, document);
  if (!failure) response = responses::from_json<Response>(document);
  return failure;
}

}  // namespace

FeedReader::FeedReader(client::Client& client, client::Client& ack_client, env::Environment& env,
                       FeedOptions options, FeedConsumer& consumer)
    : client_(client),
      ack_client_(ack_client),
      env_(env),
      options_(std::move(options)),
      path_("/v1/feeds/" + client::percent_encode(options_.name)),
      consumer_(consumer) {}

template <class Step>
MaybeFailure FeedReader::patiently(Step step) {
  Backoff pauses(200 * env::kMillisecond, 5 * env::kSecond);
  for (bool is_first = true;; is_first = false) {
    MaybeFailure failure = step();
    if (!failure || !is_temporary(*failure)) return failure;
    if (is_first) consumer_.note_outage(*failure);
    wait_for(env_, pauses.next_ns());
  }
}

Failure FeedReader::run(std::string position) {
  unacknowledged_.clear();
  refused_ack_.reset();
  owes_reset_ = false;
  offered_.clear();
  offer_at_ = env_.clock().now();
  responses::Feed feed;
  MaybeFailure failure = get_response(client_, request_with("GET", path_), "state", feed);
  if (failure) return *failure;
  failure = prepare_stream(feed, position);
  if (failure) return *failure;
  if (feed.compact.value_or(false)) consumer_.note_compact();
  if (!position.empty()) {
    MR_RETURN_IF_ERROR(consumer_.resume(position));
  } else if (options_.is_exclusive) {
    MR_RETURN_IF_ERROR(consumer_.reset());
  } else {
    // Without a session, only the stream shows whether the cluster can deliver a first copy.
    owes_reset_ = true;
  }
  ChangeQuery query{
      .position = std::move(position),
      .checkpoint_ns = options_.checkpoint_ns,
      .waits_at_start = true,
      .feed = FeedRoute{path_, session_, options_.reports_idle, options_.has_heartbeats}};
  failure = read_changes(client_, env_, std::move(query), *this);
  return refused_ack_ ? *refused_ack_ : *failure;
}

MaybeFailure FeedReader::prepare_stream(const responses::Feed& feed, const std::string& position) {
  if (!options_.is_exclusive) return std::nullopt;
  if (!position.empty() && !session_.empty()) return std::nullopt;
  if (options_.makes_compact) {
    if (MaybeFailure failure = make_compact(feed)) return failure;
  }
  const bool is_new = position.empty() && session_.empty();
  // A lost feed admits anyone without a position, but a reader that stores its positions would
  // have a former one if it were the consumer.
  if (is_new && options_.former_position.empty() && options_.acknowledges && !options_.takes_over &&
      feed.has_consumer.value_or(false) &&
      (feed.state == "lost" || feed.awaits_copy.value_or(false))) {
    return Status(StatusCode::kConflict,
                  "feed " + options_.name +
                      " has lost changes, and waits for its consumer to read a new copy");
  }
  if (is_new && !options_.former_position.empty()) {
    // If that position is of no use any more, the feed decides as for any new consumer.
    MaybeFailure failure = open_session(options_.former_position);
    if (!failure || !(is_history_gone(*failure) || has_code(*failure, "bad_request"))) {
      return failure;
    }
  }
  return open_session(position);
}

/// A feed can be listed as compact although its conversion was interrupted, so this does not look.
MaybeFailure FeedReader::make_compact(const responses::Feed& feed) {
  json::object definition{{"compact", true}};
  if (feed.span.start) definition["start_base64"] = encode_base64(*feed.span.start);
  if (feed.span.end) definition["end_base64"] = encode_base64(*feed.span.end);
  if (!feed.user.empty()) definition["user"] = feed.user;
  const client::Request request = request_with("PUT", path_, definition);
  json::value converted;
  return patiently([&] { return get_object(client_, request, "state", converted); });
}

MaybeFailure FeedReader::open_session(const std::string& position) {
  json::object body;
  if (!position.empty()) body["position"] = position;
  // A reader that begins again after a loss is the consumer, but has no position to prove it.
  if (options_.takes_over || !session_.empty()) body["take_over"] = true;
  // A late copy of this request then returns the same session, instead of ending it.
  body["instance"] = std::to_string(env_.random_u64());
  const client::Request request = request_with("POST", path_ + "/open", body);
  responses::FeedSession opened;
  MaybeFailure failure =
      patiently([&] { return get_response(client_, request, "session", opened); });
  if (!failure) session_ = opened.session;
  return failure;
}

/// No checkpoint comes while nothing changes, so an acknowledgement that has failed is retried
/// then. Otherwise the feed would hold its rows, and show a growing lag, until the next write.
Status FeedReader::take(std::span<const KeyChange> changes) {
  if (std::exchange(owes_reset_, false)) MR_RETURN_IF_ERROR(consumer_.reset());
  MR_RETURN_IF_ERROR(consumer_.take(changes));
  return changes.empty() ? acknowledge() : Status::ok();
}

Status FeedReader::checkpoint(const Checkpoint& checkpoint) {
  MR_RETURN_IF_ERROR(consumer_.checkpoint(checkpoint));
  offered_ = checkpoint.position;
  offer_at_ = env_.clock().now() + kProgressIntervalNs;
  if (options_.acknowledges) unacknowledged_ = checkpoint.position;
  return acknowledge();
}

Status FeedReader::pass(const std::string& position) {
  if (position == offered_ || env_.clock().now() < offer_at_) return Status::ok();
  offered_ = position;
  offer_at_ = env_.clock().now() + kProgressIntervalNs;
  const Result<bool> is_kept = consumer_.keep_progress(position);
  if (!is_kept || !*is_kept || !options_.acknowledges) return is_kept.status();
  unacknowledged_ = position;
  return acknowledge();
}

Status FeedReader::acknowledge() {
  if (unacknowledged_.empty()) return Status::ok();
  json::object body{{"position", unacknowledged_}};
  if (!session_.empty()) body["session"] = session_;
  MaybeFailure failure = post_to_feed(ack_client_, path_ + "/ack", body);
  if (!failure) unacknowledged_.clear();
  if (!failure || is_temporary(*failure)) return Status::ok();
  refused_ack_ = std::move(failure);
  return status_of(*refused_ack_);
}

}  // namespace multiraft::backup

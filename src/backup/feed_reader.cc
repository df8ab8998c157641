#include "backup/feed_reader.h"

#include <utility>

#include "backup/outage.h"
#include "base/base64.h"
#include "client/api/history.h"
#include "client/api/streams.h"

namespace multiraft::backup {
namespace {

namespace json = boost::json;

/// Each acknowledgement writes to the ranges.
constexpr int64_t kProgressIntervalNs = env::kSecond;

/// A lost feed admits anyone without a position, also in the place of its consumer.
bool awaits_own_consumer(const responses::Feed& feed, std::optional<uint32_t> part) {
  const bool is_lost = feed.state == "lost";
  if (!part) return feed.has_consumer.value_or(false) && (is_lost || feed.awaits_copy == true);
  const responses::FeedPart& own = feed.parts->at(*part);
  return own.has_consumer && (is_lost || own.awaits_copy == true);
}

/// The cluster would refuse this too, but with the same code as a wrong position.
Status check_part(const responses::Feed& feed, const FeedOptions& options) {
  const size_t parts = feed.parts ? feed.parts->size() : 0;
  if (options.part ? *options.part < parts : parts == 0 || !options.is_exclusive) {
    return Status::ok();
  }
  return {StatusCode::kInvalidArgument,
          parts == 0 ? "feed " + options.name + " has no parts: leave out --part"
                     : "feed " + options.name + " is shared in " + std::to_string(parts) +
                           " parts: name one with --part, from 0 to " + std::to_string(parts - 1)};
}

}  // namespace

FeedReader::FeedReader(client::Client& client, client::Client& ack_client, env::Environment& env,
                       FeedOptions options, FeedConsumer& consumer)
    : client_(client),
      ack_client_(ack_client),
      env_(env),
      options_(std::move(options)),
      consumer_(consumer),
      patience_{
          .pause_min_ns = 200 * env::kMillisecond,
          .on_outage =
              [&consumer](const client_api::Failure& failure) { consumer.note_outage(failure); },
          .may_pass = is_outage} {}

client_api::Failure FeedReader::run(std::string position) {
  unacknowledged_.clear();
  refused_ack_.reset();
  owes_reset_ = false;
  offered_.clear();
  offer_at_ = env_.clock().now();
  const auto feed = send(client_, client_api::get_feed(options_.name));
  client_api::MaybeFailure failure = feed ? prepare_stream(*feed, position) : feed.failure();
  if (failure) return *failure;
  if (feed->compact.value_or(false)) consumer_.note_compact();
  if (!position.empty()) {
    MR_RETURN_IF_ERROR(consumer_.resume(position));
  } else if (options_.is_exclusive) {
    MR_RETURN_IF_ERROR(consumer_.reset());
  } else {
    // Without a session, only the stream shows whether the cluster can deliver a first copy.
    owes_reset_ = true;
  }
  ChangeQuery query{.position = std::move(position),
                    .checkpoint_ns = options_.checkpoint_ns,
                    .waits_at_start = true,
                    .feed = FeedRoute{options_.name, session_, options_.reports_idle,
                                      options_.has_heartbeats, options_.part, options_.ranges}};
  failure = read_changes(client_, env_, std::move(query), *this);
  return refused_ack_ ? *refused_ack_ : *failure;
}

client_api::MaybeFailure FeedReader::prepare_stream(const responses::Feed& feed,
                                                    const std::string& position) {
  MR_RETURN_IF_ERROR(check_part(feed, options_));
  if (!options_.is_exclusive) return std::nullopt;
  if (!position.empty() && !session_.empty()) return std::nullopt;
  if (options_.makes_compact) {
    if (client_api::MaybeFailure failure = make_compact(feed)) return failure;
  }
  const bool is_new = position.empty() && session_.empty();
  // A reader that stores its positions would have a former one if it were the consumer.
  if (is_new && options_.former_position.empty() && options_.acknowledges && !options_.takes_over &&
      awaits_own_consumer(feed, options_.part)) {
    return Status(StatusCode::kConflict,
                  "feed " + options_.name +
                      " has lost changes, and waits for its consumer to read a new copy");
  }
  if (is_new && !options_.former_position.empty()) {
    // If that position is of no use any more, the feed decides as for any new consumer.
    client_api::MaybeFailure failure = open_session(options_.former_position);
    if (!failure ||
        !(client_api::is_history_gone(*failure) || client_api::has_code(*failure, "bad_request"))) {
      return failure;
    }
  }
  return open_session(position);
}

/// A feed can be listed as compact although its conversion was interrupted, so this does not look.
client_api::MaybeFailure FeedReader::make_compact(const responses::Feed& feed) {
  json::object definition{{"compact", true}};
  if (feed.span.start) definition["start_base64"] = encode_base64(*feed.span.start);
  if (feed.span.end) definition["end_base64"] = encode_base64(*feed.span.end);
  if (!feed.user.empty()) definition["user"] = feed.user;
  return retry(env_, patience_, [&] {
    return send(client_,
                client_api::put_feed(options_.name, definition).for_ranges(options_.ranges))
        .failure();
  });
}

client_api::MaybeFailure FeedReader::open_session(const std::string& position) {
  json::object body;
  if (!position.empty()) body["position"] = position;
  if (options_.part) body["part"] = *options_.part;
  // A reader that begins again after a loss is the consumer, but has no position to prove it.
  if (options_.takes_over || !session_.empty()) body["take_over"] = true;
  // A late copy of this request then returns the same session, instead of ending it.
  body["instance"] = std::to_string(env_.random_u64());
  return retry(env_, patience_, [&] {
    const auto opened =
        send(client_, client_api::open_feed(options_.name, body).for_ranges(options_.ranges));
    if (opened) session_ = opened->session;
    return opened.failure();
  });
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
  if (options_.part) body["part"] = *options_.part;
  client_api::MaybeFailure failure =
      send(ack_client_,
           client_api::acknowledge_feed(options_.name, body).for_ranges(options_.ranges))
          .failure();
  if (!failure) unacknowledged_.clear();
  if (!failure || is_outage(*failure)) return Status::ok();
  refused_ack_ = std::move(failure);
  return client_api::status_of(*refused_ack_);
}

}  // namespace multiraft::backup

#include "backup/change_reader.h"

#include <boost/json/serialize.hpp>
#include <utility>
#include <vector>

#include "backup/change_parser.h"
#include "backup/outage.h"
#include "base/limits.h"
#include "client/api/keys.h"
#include "client/api/retry.h"
#include "client/api/streams.h"
#include "client/core/resume_point.h"
#include "client/event_stream.h"

namespace multiraft::backup {
namespace {

namespace json = boost::json;

/// Proxies refuse long headers. A GET is preferred, because it passes over a node that hangs.
constexpr size_t kHeaderPositionBytesMax = 4 * limits::kKiB;
constexpr int64_t kReconnectNs = 200 * env::kMillisecond;

std::string interval_text(const ChangeQuery& query) {
  return std::to_string(query.checkpoint_ns / env::kMillisecond) + "ms";
}

client::Request feed_request(const ChangeQuery& query, const FeedRoute& feed) {
  json::object body{{"checkpoint", interval_text(query)}};
  if (!query.position.empty()) body["position"] = query.position;
  if (!feed.session.empty()) body["session"] = feed.session;
  if (feed.part) body["part"] = *feed.part;
  if (feed.reports_idle) body["idle"] = true;
  client::Request request = client_api::read_feed(feed.name, body).for_ranges(feed.ranges).request;
  if (feed.has_heartbeats) request.fields.push_back({"Multiraft-Heartbeat", "true"});
  return request;
}

client::Request watch_request(const ChangeQuery& query) {
  client::Request request = within(query.span, client_api::watch_keys("").with_parameter(
                                                   "checkpoint", interval_text(query)))
                                .request;
  if (query.position.size() > kHeaderPositionBytesMax) {
    request.method = "POST";
    request.body = json::serialize(json::object{{"position", query.position}});
    request.content_type = "application/json";
  } else if (!query.position.empty()) {
    request.fields.push_back({"Last-Event-ID", query.position});
  }
  return request;
}

/// The events of one response. The changes that it still holds at its end come again.
class ChangeResponse {
 public:
  ChangeResponse(env::Environment& env, std::string position, ChangeConsumer& consumer)
      : position_(std::move(position)), parser_(env), consumer_(consumer) {}

  bool feed(std::string_view bytes) {
    if (!events_.feed(bytes) && status_) {
      status_ = Status(StatusCode::kTooLarge, client::kEventIsTooLarge);
    }
    // Before its first checkpoint, a connection may be in a scan that would have to begin again.
    is_abandoned_ = status_ && has_checkpoint_ && consumer_.wants_checkpoint();
    return status_ && !is_abandoned_;
  }
  bool is_abandoned() const { return is_abandoned_; }
  const Status& status() const { return status_; }
  const std::string& position() const { return position_; }
  bool has_position() const { return has_position_; }

 private:
  Status take(const client::ServerEvent& event) {
    if (event.name == "put" || event.name == "delete" || event.name == "delete_span") {
      held_bytes_ += sizeof(KeyChange) + event.data.size();
      if (held_bytes_ > client_core::kHeldBytesMax) {
        return {StatusCode::kTooLarge, client_core::kTooManyHeldChanges};
      }
      parser_.add(event);
    }
    if (event.id.empty()) return Status::ok();
    const std::optional<std::vector<KeyChange>> changes = parser_.take();
    if (!changes) {
      return {StatusCode::kInternal,
              "the stream has a change without a key; check the endpoint and any proxy before it"};
    }
    position_ = event.id;
    held_bytes_ = 0;
    MR_RETURN_IF_ERROR(consumer_.take(*changes));
    has_position_ = true;
    if (event.name != "checkpoint" && event.name != "idle") return consumer_.pass(event.id);
    has_checkpoint_ = true;
    const Checkpoint checkpoint{event.id,
                                responses::from_text<responses::Checkpoint>(event.data).time};
    return event.name == "idle" ? consumer_.note_idle(checkpoint)
                                : consumer_.checkpoint(checkpoint);
  }

  std::string position_;
  ChangeParser parser_;
  size_t held_bytes_ = 0;
  ChangeConsumer& consumer_;
  client::EventStream events_{[this](const client::ServerEvent& event) {
    if (status_) status_ = take(event);
  }};
  bool has_position_ = false;
  bool has_checkpoint_ = false;
  bool is_abandoned_ = false;
  Status status_;
};

}  // namespace

client_api::Failure read_changes(client::Client& client, env::Environment& env, ChangeQuery query,
                                 ChangeConsumer& consumer) {
  bool waits = query.waits_at_start;
  bool is_abandoned = false;
  for (bool is_outage_noted = false;;
       (void)client_api::pause(env, is_abandoned ? 0 : kReconnectNs)) {
    consumer.note_connection();
    client::Request request = query.feed ? feed_request(query, *query.feed) : watch_request(query);
    ChangeResponse events(env, query.position, consumer);
    client_api::Failure end = client.call(
        std::move(request), [&events](std::string_view bytes) { return events.feed(bytes); });
    if (!events.status()) return events.status();
    query.position = events.position();
    is_abandoned = events.is_abandoned();
    waits |= events.has_position();
    is_outage_noted &= !events.has_position();
    if (end && end->status == 200 && end->field("Content-Type").starts_with("text/event-stream")) {
      continue;
    }
    if (!waits || !is_outage(end)) return end ? end : client_api::status_of(end);
    if (!std::exchange(is_outage_noted, true)) consumer.note_outage(end);
  }
}

}  // namespace multiraft::backup

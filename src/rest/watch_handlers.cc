// The part of RestHandler that starts watches.

#include <utility>

#include "api/text.h"
#include "base/coverage.h"
#include "rest/key_bounds.h"
#include "rest/merged_watch.h"
#include "rest/rest_handler.h"

namespace multiraft::rest {

std::string RestHandler::take_watch(service::WatchRequest& request) const {
  std::optional<std::string> key, prefix;
  std::string wrong = query_.take_bytes("key", key);
  if (wrong.empty()) wrong = query_.take_bytes("prefix", prefix);
  uint64_t from = 0;
  if (wrong.empty()) wrong = query_.take_number("from_index", 0, UINT64_MAX, from);
  if (!wrong.empty()) return wrong;
  if (key && prefix) return "watch a \"key\" or a \"prefix\", not both";
  if (key && key->empty()) return "a key must have at least one byte";
  request.prefix = !key;
  request.key = (key ? key : prefix).value_or("");
  if (query_.find("from_index") != nullptr) request.from = kv::Revision(from);
  KeyBounds bounds;
  wrong = take_bounds(query_, bounds);
  if (!wrong.empty()) return wrong;
  if (bounds.given && !prefix) {
    if (key) return "\"key\" cannot be combined with \"start\" and \"end\"";
    request.key = std::move(bounds.start);
    request.end = std::move(bounds.end);
  }
  return query_.take_flag("confirm", request.confirm);
}

void RestHandler::watch(Call& call) {
  service::WatchRequest request;
  if (std::string wrong = take_watch(request); !wrong.empty()) {
    return refuse_with(*call.exchange, std::move(wrong));
  }
  // A client that reconnects repeats its request and sends the last event that it has received.
  if (!call.head.last_event_id.empty() &&
      !api::parse_number(call.head.last_event_id, request.from.emplace().value)) {
    return refuse_with(*call.exchange, "Last-Event-ID is not the id of an event");
  }
  watch_group(std::move(call.exchange), call.path.group, std::move(request));
}

void RestHandler::watch_group(http::ExchangePtr exchange, GroupId group,
                              service::WatchRequest request) {
  // The exchange owns the stream, which owns the watch. So the exchange exists whenever this runs.
  Task wake = [stream = &*exchange] { stream->resume(); };
  const Caller caller = state_of(*exchange).caller;
  service_.watch(
      caller, group, std::move(request), std::move(wake),
      [this, exchange = std::move(exchange)](service::Reply<service::WatchAnswer> reply) mutable {
        if (exchange->is_abandoned()) return;
        add_position(*exchange, reply.position);
        if (!reply.is_ok()) {
          fail(*exchange, reply.error(), reply.position.leader);
        } else if (auto& watch = std::get<service::WatchAnswer>(reply.result).watch; !watch) {
          MR_COVERAGE("watch refused: history gone");
          fill_problem(*exchange, api::history_compacted());
        } else {
          send_events(exchange->response, std::make_unique<WatchStream>(
                                              std::move(watch), exchange->budget(), last_event_));
        }
        exchange->finish();
      });
}

void RestHandler::keyspace_watch(Call& call) {
  service::WatchRequest request;
  if (std::string wrong = take_watch(request); !wrong.empty()) {
    return refuse_with(*call.exchange, std::move(wrong));
  }
  const std::string end = request.keys_end();
  WatchPosition from;
  if (!call.head.last_event_id.empty()) {
    std::optional<WatchPosition> last = parse_position(call.head.last_event_id, request.key, end);
    if (!last) return refuse_with(*call.exchange, "Last-Event-ID is not the id of an event");
    from = std::move(*last);
    request.from = from.begin()->second;
  }
  const std::optional<service::KeyRange> range = service_.ranges().find(request.key);
  if (!range) return refuse_with(*call.exchange, api::no_owner());
  if (from.size() <= 1 && (range->end.empty() || (!end.empty() && end <= range->end))) {
    call.exchange->response.add_header("Multiraft-Range",
                                       to_string(range->id) + ";" + std::to_string(range->version));
    return watch_group(std::move(call.exchange), range->id, std::move(request));
  }
  // The index of an answer of one range says nothing about the others.
  if (request.confirm || (request.from && from.empty())) {
    return refuse_with(*call.exchange,
                       api::cross_range("\"from_index\" and \"confirm\" are for keys of one range: "
                                        "continue a watch of several with Last-Event-ID"));
  }
  watch_ranges({service_, forwarder_, call.caller}, std::move(call.exchange), request.key, end,
               from);
}

}  // namespace multiraft::rest

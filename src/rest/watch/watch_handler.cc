#include "rest/watch/watch_handler.h"

#include <utility>

#include "api/json_body.h"
#include "api/text.h"
#include "base/coverage.h"
#include "base/range_groups.h"
#include "base/span.h"
#include "http/hosts.h"
#include "rest/answers.h"
#include "rest/history/requests.h"
#include "rest/key_bounds.h"
#include "rest/request_state.h"
#include "rest/watch/position_text.h"
#include "service/authorization.h"

namespace multiraft::rest {
namespace {

std::string take_watch(const api::Query& query, service::WatchRequest& request) {
  std::optional<std::string> key, prefix;
  std::string wrong = query.take_bytes("key", key);
  if (wrong.empty()) wrong = query.take_bytes("prefix", prefix);
  uint64_t from = 0;
  if (wrong.empty()) wrong = query.take_number("from_index", 0, UINT64_MAX, from);
  if (!wrong.empty()) return wrong;
  if (key && prefix) return "watch a \"key\" or a \"prefix\", not both";
  if (key && key->empty()) return "a key must have at least one byte";
  if (key && key->size() > limits::kKeyBytesMax) {
    return "a key may have at most " + std::to_string(limits::kKeyBytesMax) + " bytes";
  }
  request.prefix = !key;
  request.key = (key ? key : prefix).value_or("");
  if (query.find("from_index") != nullptr) request.from = kv::Revision(from);
  KeyBounds bounds;
  wrong = take_bounds(query, bounds);
  if (!wrong.empty()) return wrong;
  if (bounds.given && !prefix) {
    if (key) return "\"key\" cannot be combined with \"start\" and \"end\"";
    request.key = std::move(bounds.start);
    request.end = std::move(bounds.end);
  }
  return query.take_flag("confirm", request.confirm);
}

std::string take_checkpoint(const api::Query& query, const service::WatchRequest& request,
                            int64_t& interval_ns) {
  const std::string* text = query.find("checkpoint");
  if (text == nullptr) return {};
  if (std::string wrong = take_checkpoint_interval(*text, interval_ns); !wrong.empty())
    return wrong;
  if (request.from || request.confirm) {
    return "\"checkpoint\" cannot be combined with \"from_index\" or \"confirm\": start at the "
           "position of a snapshot or a checkpoint instead";
  }
  return {};
}

void refuse_watch(http::Exchange& exchange, const api::Problem& problem) {
  fill_problem(exchange, problem);
  exchange.finish();
}

api::Problem not_an_event_id(const Call& call) {
  return api::bad_request(
      std::string(call.head.last_event_id.empty() ? "\"position\"" : "Last-Event-ID") +
      " is not the id of an event for these keys: a position belongs to the keys of the watch or "
      "the snapshot that it came from");
}

api::Problem watch_problem(service::Error error, bool is_one_range, const IdFormat& ids) {
  if (error.reason == keyspace::kCompacted) {
    api::Problem problem = api::history_compacted();
    if (!is_one_range) {
      problem.detail =
          "no member has the changes after this position any more, or it comes from another "
          "timeline: start a watch without Last-Event-ID, and then read the keys again";
    }
    if (!ids.suffix.empty()) {
      problem.detail =
          "no feed of this user has kept every change after this position, or it comes from "
          "another timeline: "
          "restart the feed, read the keys at a new snapshot, and watch from its position. "
          "`multiraftctl feed show` says why a feed is lost. A compact feed must be read with POST "
          "/v1/feeds/NAME/read";
    }
    return problem;
  }
  if (error.reason == keyspace::kTooManyRanges) {
    if (!is_one_range) return ids.too_long();
    error = {StatusCode::kUnavailable,
             "the range has just been split: try again",
             {},
             service::kRangeMoved};
  }
  return api::status_problem(error, NodeId(), true);
}

/// The exchange owns the stream, which owns the watch. So the exchange exists whenever this runs.
Task resumer_of(http::Exchange& exchange) {
  return [&exchange] { exchange.resume(); };
}

}  // namespace

bool WatchHandler::take_request(Call& call, service::WatchRequest& request, History& history,
                                std::string_view& last_id) {
  std::string wrong = take_watch(call.query, request);
  // An EventSource resumes automatically, and cannot send Multiraft-History when it does.
  history.in_ids = http::is_from_browser(call.head);
  if (wrong.empty()) wrong = call.query.take_flag("with_history", history.in_ids);
  if (!wrong.empty()) {
    refuse_watch(*call.exchange, api::bad_request(std::move(wrong)));
    return false;
  }
  state_of(*call.exchange).wants_heartbeats = call.head.wants_heartbeats;
  history.group = call.path.has_group ? call.path.group : kFirstRangeGroup;
  if (!last_id.empty() || request.from) history.named = call.head.history;
  const std::optional<EventId> id = split_id(last_id);
  if (!id) {
    refuse_watch(*call.exchange, not_an_event_id(call));
    return false;
  }
  if (!id->history.empty()) history.named = id->history;
  last_id = id->position;
  history.consumer = id->consumer;
  return true;
}

template <class Then>
void WatchHandler::await_history(http::ExchangePtr exchange, const History& history, Then then) {
  if (history.named.empty() || history.named == service_.history_of(history.group)) {
    return then(std::move(exchange));
  }
  service_.refresh_history([exchange = std::move(exchange), then = std::move(then)](
                               const service::Reply<service::Done>& reply) mutable {
    if (exchange->is_abandoned()) return;
    if (reply.is_ok()) return then(std::move(exchange));
    refuse_watch(*exchange, api::status_problem(reply.error(), NodeId(), /*retry_is_safe=*/true));
  });
}

std::optional<std::string> WatchHandler::confirm_history(http::Exchange& exchange,
                                                         const History& history) {
  const std::string name = service_.history_of(history.group);
  if (name.empty() && (history.in_ids || !history.named.empty())) {
    fail_(exchange,
          {StatusCode::kUnavailable,
           "the registry on this node does not know the group yet: try again, or ask another node"},
          NodeId());
    return std::nullopt;
  }
  if (!history.named.empty() && history.named != name) {
    fill_problem(exchange, api::other_history());
    return std::nullopt;
  }
  if (!name.empty()) exchange.response.add_header("Multiraft-History", name);
  return history.in_ids ? history_prefix(name) : std::string();
}

void WatchHandler::group(Call& call) {
  service::WatchRequest request;
  History history;
  std::string_view last_id = call.head.last_event_id;
  if (!take_request(call, request, history, last_id)) return;
  if (!last_id.empty() && !api::parse_number(last_id, request.from.emplace().value)) {
    return refuse_watch(*call.exchange, not_an_event_id(call));
  }
  watch_replica(call, call.path.group, std::move(request), history);
}

void WatchHandler::keys(Call& call) {
  http::Exchange& exchange = *call.exchange;
  service::WatchRequest request;
  History history;
  std::string posted;
  if (call.head.method == http::Method::kPost) {
    std::string wrong = api::parse_position_body(call.body, posted);
    if (!wrong.empty()) return send_problem(exchange, std::move(wrong));
  }
  // A client that reconnects repeats its request and sends the last event that it has received.
  std::string_view last_id = call.head.last_event_id.empty() ? posted : call.head.last_event_id;
  if (!take_request(call, request, history, last_id)) return;
  keyspace::WatchSpec spec{request.key, request.keys_end(), {}, kPositionRangesMax, {}};
  if (std::string wrong = take_checkpoint(call.query, request, spec.checkpoint_ns);
      !wrong.empty()) {
    return send_problem(exchange, std::move(wrong));
  }
  if (spec.checkpoint_ns > 0 || call.head.method == http::Method::kPost) {
    spec.ranges_max = kLongPositionRangesMax;
  }
  // Before the lookup below, whose result shows in the answer.
  const auth::Interval watched{auth::Role::kReader, spec.start, spec.end};
  if (const service::Refusal refusal = service::authorize(call.caller, kFirstRangeGroup, watched)) {
    return refuse_watch(exchange, api::forbidden(refusal->detail));
  }
  if (!last_id.empty()) {
    auto last = parse_position(last_id, spec.start, spec.end);
    if (!last) return refuse_watch(exchange, not_an_event_id(call));
    spec.from = std::move(*last);
    request.from = spec.from.begin()->second;
    if (!hold_bytes(exchange, memory_bytes_of(spec.from))) return;
  }
  if (spec.checkpoint_ns > 0) {
    history.in_ids = true;
    spec.is_backup = service::acts_as_backup(call.caller, call.head.claims_backup);
    // A checkpoint needs the leaders of all ranges, even if the client accepts redirects.
    call.caller.forwarded = false;
    return watch_ranges(call, std::move(spec), MergedStream::Form::kCheckpoints, history);
  }
  const std::optional<service::KeyRange> range = service_.ranges().find(spec.start);
  if (!range) return refuse_watch(exchange, api::no_owner());
  if (spec.from.size() <= 1 && !ends_before(range->end, spec.end)) {
    exchange.response.add_header("Multiraft-Range",
                                 to_string(range->id) + ";" + std::to_string(range->version));
    return watch_replica(call, range->id, std::move(request), history);
  }
  // The index of an answer of one range says nothing about the others.
  if (request.confirm || (request.from && spec.from.empty())) {
    return refuse_watch(
        exchange,
        api::cross_range(
            "\"from_index\" and \"confirm\" are for keys of one range. For several, start the "
            "watch without them and then read the keys; Last-Event-ID continues it"));
  }
  watch_ranges(call, std::move(spec), MergedStream::Form::kRanges, history);
}

void WatchHandler::watch_ranges(Call& call, keyspace::WatchSpec spec, MergedStream::Form form,
                                const History& history) {
  await_history(std::move(call.exchange), history,
                [this, caller = call.caller, spec = std::move(spec), form,
                 history = history](http::ExchangePtr exchange) mutable {
                  watch_anywhere(std::move(exchange), caller, std::move(spec), form,
                                 std::move(history));
                });
}

void WatchHandler::watch_replica(Call& call, GroupId group, service::WatchRequest request,
                                 const History& history) {
  await_history(std::move(call.exchange), history,
                [this, caller = call.caller, group, request = std::move(request),
                 history = history](http::ExchangePtr exchange) mutable {
                  open_replica(std::move(exchange), caller, group, std::move(request),
                               std::move(history));
                });
}

void WatchHandler::open_replica(http::ExchangePtr exchange, const Caller& caller, GroupId group,
                                service::WatchRequest request, History history) {
  const bool is_range = is_range_group(group);
  keyspace::WatchSpec spec{request.key, request.keys_end(), {}, 1, is_range ? GroupId() : group};
  if (request.from) spec.from[spec.start] = *request.from;
  const bool redirects = state_of(*exchange).forwarding == Forwarding::kNone;
  // A member of an explicit group turns to the others even for a client that accepts redirects.
  const bool asks_others = !is_range || !redirects;
  Task wake = resumer_of(*exchange);
  service_.watch(
      caller, group, std::move(request), std::move(wake),
      [this, asks_others, redirects, caller, spec = std::move(spec), history = std::move(history),
       exchange = std::move(exchange)](service::Reply<service::WatchAnswer> reply) mutable {
        if (exchange->is_abandoned()) return;
        // A replica that has just moved here has no history yet, and one that is cut off gets no
        // changes. The other members may be better off.
        // A node that has only just joined knows none of them, so its client must go elsewhere.
        const bool knows_others = !spec.group || !service_.history_of(spec.group).empty();
        const bool is_elsewhere =
            reply.is_ok() ? !reply.value().watch
                          : (reply.error().code == StatusCode::kWrongNode && !redirects) ||
                                reply.error().reason == service::kRangeMoved ||
                                (reply.error().code == StatusCode::kUnavailable && knows_others);
        const bool is_closed = !reply.is_ok() && reply.error().reason == service::kRestoring;
        if (is_elsewhere && asks_others && !is_closed) {
          return watch_anywhere(std::move(exchange), caller, std::move(spec),
                                MergedStream::Form::kOneRange, std::move(history));
        }
        add_position(*exchange, reply.position);
        if (!reply.is_ok()) {
          fail_(*exchange, reply.error(), reply.position.leader);
        } else if (auto& watch = std::get<service::WatchAnswer>(reply.result).watch; !watch) {
          MR_COVERAGE("watch refused: history gone");
          fill_problem(*exchange, api::history_compacted());
        } else if (std::optional<std::string> id_prefix = confirm_history(*exchange, history)) {
          send_events(*exchange, std::make_unique<WatchStream>(
                                     std::move(watch), exchange->budget(),
                                     history.in_ids ? last_event_with_history_ : last_event_,
                                     std::move(*id_prefix)));
        }
        exchange->finish();
      });
}

void WatchHandler::watch_anywhere(http::ExchangePtr exchange, const Caller& caller,
                                  keyspace::WatchSpec spec, MergedStream::Form form,
                                  History history) {
  IdFormat ids{.is_long = spec.ranges_max == kLongPositionRangesMax};
  if (form == MergedStream::Form::kCheckpoints)
    ids = IdFormat::of_span(spec.start, spec.end, history.consumer);
  const bool is_new = spec.from.empty();
  Task wake = resumer_of(*exchange);
  watches_.open(
      caller, std::move(spec), std::move(wake),
      [this, form, is_new, ids = std::move(ids), history = std::move(history),
       exchange = std::move(exchange)](
          keyspace::Routed<std::unique_ptr<keyspace::ChangeStream>> reply) mutable {
        if (exchange->is_abandoned()) return;
        if (!reply.is_ok()) {
          const bool is_one_range = form == MergedStream::Form::kOneRange;
          if (!is_one_range) add_range(*exchange, reply.range);
          return refuse_watch(*exchange, watch_problem(reply.error(), is_one_range, ids));
        }
        std::optional<std::string> id_prefix = confirm_history(*exchange, history);
        if (!id_prefix) return exchange->finish();
        ids.prefix = std::move(*id_prefix);
        if (form != MergedStream::Form::kOneRange && !ids.id_of(reply.value()->position())) {
          return refuse_watch(*exchange, ids.too_long());
        }
        send_events(*exchange,
                    std::make_unique<MergedStream>(std::get<0>(std::move(reply.result)), form,
                                                   std::move(ids), is_new, *exchange, forwarder_));
        exchange->finish();
      });
}

}  // namespace multiraft::rest

#include "rest/history/requests.h"

#include <utility>

#include "api/text.h"
#include "base/range_groups.h"
#include "base/span.h"
#include "kv/kv_engine.h"
#include "rest/handlers.h"

namespace multiraft::rest {

std::string take_span(api::SpanFields fields, KeyBounds& span) {
  if (std::string wrong = take_bounds(std::move(fields), span); !wrong.empty()) return wrong;
  // This also applies to a feed, because its consumer begins with a snapshot.
  const keyspace::SnapshotId longest{UINT64_MAX, UINT64_MAX, span.start, span.end};
  if (keyspace::snapshot_id_text(longest).size() <= kSnapshotIdBytesMax) return {};
  return "the bounds are too long for the id of a snapshot, which contains them and may have at "
         "most " +
         std::to_string(kSnapshotIdBytesMax) + " bytes: choose a wider span with shorter bounds";
}

responses::SpanFields span_response(const std::string& start, const std::string& end) {
  return {.prefix = end == prefix_end(start) ? std::optional(start) : std::nullopt,
          .start = responses::unless_empty(start),
          .end = responses::unless_empty(end)};
}

std::string take_checkpoint_interval(std::string_view text, int64_t& interval_ns) {
  constexpr int64_t kCheckpointNsMax = 86'400 * env::kSecond;
  interval_ns = api::parse_duration(text).value_or(0);
  if (interval_ns >= keyspace::kCheckpointNsMin && interval_ns <= kCheckpointNsMax) return {};
  return "\"checkpoint\" must be a time from 100ms to 24h, such as 5s";
}

std::string take_snapshot_id(std::string_view text, keyspace::SnapshotId& id) {
  std::optional<keyspace::SnapshotId> parsed = keyspace::parse_snapshot_id(text);
  if (!parsed) {
    return api::quoted_name(text) +
           " is not the id of a snapshot: use the id that POST /v1/snapshots or "
           "`multiraftctl snapshot create` has returned. GET /v1/snapshots lists the id for each "
           "number of `multiraftctl snapshot list`";
  }
  id = std::move(*parsed);
  return {};
}

std::string take_snapshot_parameter(const api::Query& query,
                                    std::optional<keyspace::SnapshotId>& id) {
  const std::string* text = query.find("snapshot");
  if (text == nullptr) return {};
  for (const std::string_view name : {"consistency", "max_staleness", "min_index"}) {
    if (query.find(name) == nullptr) continue;
    return "leave out " + api::quoted_name(name) +
           ": a read with \"snapshot\" returns the state of that snapshot on every node";
  }
  return take_snapshot_id(*text, id.emplace());
}

std::string complete_bounds(const keyspace::SnapshotId& snapshot, KeyBounds& bounds) {
  // A prefix of bytes 0xff has no end, and still selects all keys that begin with it.
  if (bounds.is_prefix && !bounds.start.empty()) return {};
  bounds.is_prefix = false;
  if (bounds.start.empty()) bounds.start = snapshot.start;
  if (bounds.end.empty()) bounds.end = snapshot.end;
  if (!span_of(bounds).is_empty()) return {};
  return "these keys are outside of the snapshot: read within its span, or take another snapshot";
}

std::optional<std::string> keyspace_history(http::Exchange& exchange) {
  std::string name = context_of(exchange).service.history_of(kFirstRangeGroup);
  if (!name.empty()) return name;
  send_problem(exchange, api::no_cluster_yet());
  return std::nullopt;
}

void send_history_error(http::Exchange& exchange, const service::Error& error) {
  send_problem(exchange, api::status_problem(error, NodeId(), /*retry_is_safe=*/true));
}

keyspace::Router::Done<service::Done> no_content_if_ok(http::ExchangePtr exchange) {
  return [exchange = std::move(exchange)](const keyspace::Routed<service::Done>& reply) {
    if (exchange->is_abandoned()) return;
    if (reply.is_ok()) return send_no_content(*exchange);
    add_range(*exchange, reply.range);
    send_history_error(*exchange, reply.error());
  };
}

}  // namespace multiraft::rest

#pragma once
// What the requests about snapshots and feeds have in common. The functions that return a string
// return what is wrong with the request, or an empty string.

#include <optional>
#include <string>
#include <string_view>

#include "api/json_body.h"
#include "api/query.h"
#include "base/limits.h"
#include "http/exchange.h"
#include "keyspace/history/snapshots.h"
#include "responses/history.h"
#include "rest/key_bounds.h"

namespace multiraft::rest {

/// The id of a snapshot contains its span. It must leave room in a request for the longest key in
/// base64 or a page token, and for the other headers.
inline constexpr size_t kSnapshotIdBytesMax = limits::kHttpHeaderBytesMax / 2;

/// The span of a new snapshot or feed.
std::string take_span(api::SpanFields fields, KeyBounds& span);
/// The span also appears as a prefix if it is one.
responses::SpanFields span_response(const std::string& start, const std::string& end);

std::string take_checkpoint_interval(std::string_view text, int64_t& interval_ns);

std::string take_snapshot_id(std::string_view text, keyspace::SnapshotId& id);
/// The parameter "snapshot" of a read. `id` stays empty if there is none.
std::string take_snapshot_parameter(const api::Query& query,
                                    std::optional<keyspace::SnapshotId>& id);
/// Gives a scan the bounds of its snapshot where it has none.
std::string complete_bounds(const keyspace::SnapshotId& snapshot, KeyBounds& bounds);

/// The name of the history of the sharded keyspace. If this node does not know it yet, answers and
/// returns nullopt.
std::optional<std::string> keyspace_history(http::Exchange& exchange);

/// Answers with an error of Snapshots or Feeds. All of their calls are safe to retry.
void send_history_error(http::Exchange& exchange, const service::Error& error);
/// Makes a callback that answers with 204, or with the error.
keyspace::Router::Done<service::Done> no_content_if_ok(http::ExchangePtr exchange);

}  // namespace multiraft::rest

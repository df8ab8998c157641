// The id of a snapshot, and the bodies of snapshots and feeds: what is accepted is valid, and is
// printed in a form that means the same.

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "api/json_body.h"
#include "base/assert.h"
#include "base/limits.h"
#include "base/utf8.h"
#include "keyspace/history/snapshots.h"
#include "responses/writer.h"
#include "rest/history/requests.h"

using namespace multiraft;

namespace {

void check_snapshot_id(const keyspace::SnapshotId& id) {
  MR_ASSERT(id.end.empty() || id.start < id.end);
  MR_ASSERT(id.start.size() <= limits::kKeyBytesMax + 1);
  MR_ASSERT(id.end.size() <= limits::kKeyBytesMax + 1);
  MR_ASSERT(keyspace::parse_snapshot_id(keyspace::snapshot_id_text(id)) == id);
}

void check_span(const api::SpanFields& fields) {
  rest::KeyBounds span;
  if (!rest::take_span(fields, span).empty()) return;
  check_snapshot_id({1, 0, span.start, span.end});
  const std::string text = responses::json_text(rest::span_response(span.start, span.end));
  api::SnapshotBody again;
  MR_ASSERT(api::parse_snapshot_body(text, again).empty());
  MR_ASSERT(again.span.start.value_or("") == span.start);
  MR_ASSERT(again.span.end.value_or("") == span.end);
  MR_ASSERT(!fields.prefix || again.span.prefix == fields.prefix);
}

bool is_accepted(const std::string& wrong) {
  MR_ASSERT(is_utf8(wrong));
  return wrong.empty();
}

}  // namespace

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  const std::string_view input(reinterpret_cast<const char*>(data), size);
  if (keyspace::SnapshotId id; is_accepted(rest::take_snapshot_id(input, id))) {
    check_snapshot_id(id);
  }
  api::SnapshotBody snapshot;
  const bool is_snapshot = is_accepted(api::parse_snapshot_body(input, snapshot));
  if (is_snapshot) check_span(snapshot.span);
  if (std::optional<uint64_t> ttl; is_accepted(api::parse_renewal_body(input, ttl))) {
    MR_ASSERT(is_snapshot && snapshot.ttl_seconds == ttl);
  }
  if (api::FeedBody feed; is_accepted(api::parse_feed_body(input, feed))) {
    MR_ASSERT(is_utf8(feed.user));
    check_span(feed.span);
  }
  using enum api::ConsumerCall;
  for (const api::ConsumerCall call : {kOpen, kRead, kAcknowledge}) {
    if (api::ConsumerBody body; is_accepted(api::parse_consumer_body(input, call, body))) {
      MR_ASSERT(body.position.size() + body.session.size() <= input.size());
      MR_ASSERT(call == kOpen || !body.takes_over);
    }
  }
  if (std::string position; is_accepted(api::parse_position_body(input, position))) {
    MR_ASSERT(position.size() <= input.size());
  }
  return 0;
}

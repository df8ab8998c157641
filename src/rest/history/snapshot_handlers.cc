// The requests below /v1/snapshots. Reads at a snapshot are with the other reads.

#include <optional>
#include <string>
#include <utility>

#include "api/json_body.h"
#include "api/text.h"
#include "base/coverage.h"
#include "http/uri.h"
#include "keyspace/history/snapshots.h"
#include "responses/history.h"
#include "responses/writer.h"
#include "rest/handlers.h"
#include "rest/history/requests.h"
#include "rest/watch/position_text.h"

namespace multiraft::rest {
namespace {

/// As in other lists. A page may have fewer items.
constexpr uint64_t kListedSnapshotsMax = 10'000;

std::string take_snapshot_ttl(std::optional<uint64_t> given, uint32_t& seconds) {
  const uint64_t wanted = given.value_or(keyspace::kSnapshotTtlSecondsDefault);
  if (wanted < 1 || wanted > keyspace::kSnapshotTtlSecondsMax) {
    return "\"ttl\" must be a number of seconds from 1 to " +
           std::to_string(keyspace::kSnapshotTtlSecondsMax);
  }
  seconds = static_cast<uint32_t>(wanted);
  return {};
}

std::string take_snapshot_in_path(const Call& call, keyspace::SnapshotId& id) {
  std::string text;
  if (!http::percent_decode(call.path.name, text)) text = call.path.name;
  return take_snapshot_id(text, id);
}

template <class Response>
void fill_snapshot_json(http::Exchange& exchange, const Response& response) {
  const auto write = [&response](TextWriter& out) {
    responses::write_json(out, response);
    out.text() += '\n';
  };
  fill_charged_json(exchange, write, /*only_read=*/true);
}

/// Returns false if the client has got an error instead.
bool send_snapshot(http::Exchange& exchange, const keyspace::Snapshot& snapshot,
                   std::string_view history, uint16_t status) {
  IdFormat format = IdFormat::of_span(snapshot.id.start, snapshot.id.end);
  format.prefix = history_prefix(history);
  std::optional<std::string> position = format.id_of(snapshot.position);
  if (!position) {
    send_problem(exchange, format.too_long());
    return false;
  }
  fill_snapshot_json(exchange, responses::KeyspaceSnapshot{
                                   .id = keyspace::snapshot_id_text(snapshot.id),
                                   .position = std::move(*position),
                                   .time = api::time_text(snapshot.time.value),
                                   .span = span_response(snapshot.id.start, snapshot.id.end),
                                   .ttl = snapshot.ttl_seconds});
  const bool is_filled = exchange.response.status == 200;
  if (is_filled) exchange.response.status = status;
  exchange.finish();
  return is_filled;
}

responses::KeyspaceSnapshots snapshots_response(const keyspace::SnapshotPage& page) {
  responses::KeyspaceSnapshots out{.complete = page.is_complete};
  for (const keyspace::SnapshotStatus& each : page.snapshots) {
    out.snapshots.push_back({.number = std::to_string(each.id.number),
                             .id = keyspace::snapshot_id_text(each.id),
                             .span = span_response(each.id.start, each.id.end),
                             .user = each.user,
                             .backup = each.is_backup,
                             .age_seconds = each.age_seconds,
                             .expires_at = api::time_text(each.expires_at.value),
                             .history_bytes = each.history_bytes});
  }
  if (page.next != 0) out.next_page_token = std::to_string(page.next);
  return out;
}

}  // namespace

void create_snapshot(Call& call) {
  api::SnapshotBody body;
  KeyBounds span;
  uint32_t ttl_seconds = 0;
  std::string wrong = api::parse_snapshot_body(call.body, body);
  if (wrong.empty()) wrong = take_span(std::move(body.span), span);
  if (wrong.empty()) wrong = take_snapshot_ttl(body.ttl_seconds, ttl_seconds);
  if (!wrong.empty()) return send_problem(*call.exchange, std::move(wrong));
  std::optional<std::string> history = keyspace_history(*call.exchange);
  if (!history) return;
  // A client or a proxy that gives up only closes its connection.
  call.exchange->abandon_when_client_closes();
  keyspace::Router& router = call.context.router;
  auto done = [&router, history = std::move(*history),
               exchange = std::move(call.exchange)](keyspace::Routed<keyspace::Snapshot> reply) {
    if (!reply.is_ok()) {
      if (exchange->is_abandoned()) return;
      // Without its id there is no snapshot, whatever pins the attempt has left to expire.
      service::Error error = reply.error();
      if (error.code == StatusCode::kUnknownOutcome) error.code = StatusCode::kUnavailable;
      add_range(*exchange, reply.range);
      return send_history_error(*exchange, error);
    }
    const keyspace::Snapshot& snapshot = reply.value();
    if (!exchange->is_abandoned() && send_snapshot(*exchange, snapshot, history, 201)) {
      return;
    }
    // Nobody knows the id, so the snapshot would count against its user's limit until it expires.
    // The account of the request has ended, and cannot be used for this.
    MR_COVERAGE("rest: snapshot released for a client that did not get it");
    router.snapshots().release(router.local_caller(), snapshot.id,
                               [](const keyspace::Routed<service::Done>&) {});
  };
  router.snapshots().create(call.caller, std::move(span.start), std::move(span.end), ttl_seconds,
                            std::move(done), call.head.claims_backup);
}

void list_snapshots(Call& call) {
  uint64_t limit = kListedSnapshotsMax;
  if (std::string wrong = call.query.take_number("limit", 1, kListedSnapshotsMax, limit);
      !wrong.empty()) {
    return send_problem(*call.exchange, std::move(wrong));
  }
  uint64_t from = 0;
  if (!call.query.take_number("page_token", 0, UINT64_MAX, from).empty()) {
    return send_problem(*call.exchange,
                        "\"page_token\" must be the next_page_token of a list of snapshots");
  }
  auto done =
      [exchange = std::move(call.exchange)](const keyspace::Routed<keyspace::SnapshotPage>& reply) {
        if (exchange->is_abandoned()) return;
        if (!reply.is_ok()) return send_history_error(*exchange, reply.error());
        fill_snapshot_json(*exchange, snapshots_response(reply.value()));
        exchange->finish();
      };
  call.context.router.snapshots().list(call.caller, from, limit, std::move(done));
}

void show_snapshot(Call& call) {
  keyspace::SnapshotId id;
  if (std::string wrong = take_snapshot_in_path(call, id); !wrong.empty()) {
    return send_problem(*call.exchange, std::move(wrong));
  }
  std::optional<std::string> history = keyspace_history(*call.exchange);
  if (!history) return;
  auto done = [history = std::move(*history), exchange = std::move(call.exchange)](
                  const keyspace::Routed<keyspace::Snapshot>& reply) {
    if (exchange->is_abandoned()) return;
    if (!reply.is_ok()) return send_history_error(*exchange, reply.error());
    send_snapshot(*exchange, reply.value(), history, 200);
  };
  call.context.router.snapshots().find(call.caller, id, std::move(done));
}

void renew_snapshot(Call& call) {
  keyspace::SnapshotId id;
  std::optional<uint64_t> given;
  uint32_t ttl_seconds = 0;
  std::string wrong = take_snapshot_in_path(call, id);
  if (wrong.empty()) wrong = api::parse_renewal_body(call.body, given);
  if (wrong.empty()) wrong = take_snapshot_ttl(given, ttl_seconds);
  if (!wrong.empty()) return send_problem(*call.exchange, std::move(wrong));
  call.context.router.snapshots().renew(call.caller, id, ttl_seconds,
                                        no_content_if_ok(std::move(call.exchange)));
}

void release_snapshot(Call& call) {
  keyspace::SnapshotId id;
  if (std::string wrong = take_snapshot_in_path(call, id); !wrong.empty()) {
    return send_problem(*call.exchange, std::move(wrong));
  }
  call.context.router.snapshots().release(call.caller, id,
                                          no_content_if_ok(std::move(call.exchange)));
}

}  // namespace multiraft::rest

// Requests about the state of the cluster: health, events, and metrics of each group.

#include <algorithm>
#include <utility>

#include "api/text.h"
#include "base/typed_text.h"
#include "http/body_stream.h"
#include "http/uri.h"
#include "responses/cluster.h"
#include "responses/nodes.h"
#include "responses/writer.h"
#include "rest/handlers.h"
#include "rest/watch/event_streams.h"

namespace multiraft::rest {
namespace {

constexpr uint64_t kEventsDefault = 1'000;
constexpr uint64_t kEventsMax = 10'000;
constexpr size_t kEventsPerPiece = 100;

const char* name_of(env::Severity severity) {
  switch (severity) {
    case env::Severity::kDebug:
      return "debug";
    case env::Severity::kInfo:
      return "info";
    case env::Severity::kWarn:
      return "warning";
    case env::Severity::kError:
      return "error";
  }
  return "";
}

responses::Event event_response(const env::KeptEvent& event) {
  responses::Event out{event.id, api::time_text(static_cast<uint64_t>(event.unix_ms)),
                       name_of(event.severity), event.text};
  for (const env::EventField& field : event.fields) out.labels.set(field.name, field.value);
  return out;
}

/// Sends events as server-sent events while the client reads them.
class EventStream final : public http::BodyStream {
 public:
  explicit EventStream(std::unique_ptr<service::EventWatch> watch) : watch_(std::move(watch)) {}

  State next(size_t, bool closing, std::vector<http::BodyPiece>& pieces) override {
    if (closing) return State::kEnd;
    std::string text;
    for (const env::KeptEvent& event : watch_->take(kEventsPerPiece)) {
      text += "id: " + std::to_string(event.id) + "\nevent: " + name_of(event.severity) +
              "\ndata: " + responses::json_text(event_response(event)) + "\n\n";
    }
    if (!text.empty()) pieces.push_back({SharedBytes::copy_of(text), nullptr});
    return State::kOpen;
  }

 private:
  const std::unique_ptr<service::EventWatch> watch_;
};

/// Null if no backup has a restore point whose age is known.
responses::Nullable<responses::NewestBackup> newest_backup(
    const std::vector<service::BackupHealth>& backups) {
  const auto newest = std::ranges::max_element(backups, {}, [](const service::BackupHealth& each) {
    return each.age_seconds ? each.record.restore_point_ms : 0;
  });
  if (newest == backups.end() || !newest->age_seconds) return {};
  return {responses::NewestBackup{.name = newest->record.name,
                                  .restore_point = api::time_text(newest->record.restore_point_ms),
                                  .age_seconds = *newest->age_seconds}};
}

responses::Health health_response(const service::Health& health) {
  responses::Health out{
      .status = std::string(health.status()),
      .failure_tolerance = health.failure_tolerance,
      .zone_failure_tolerance = health.zone_failure_tolerance,
      .backup = newest_backup(health.backups),
      .groups = {.total = health.groups.total,
                 .leaderless = health.groups.leaderless,
                 .under_replicated = health.groups.under_replicated,
                 .differing = health.differing,
                 .not_compared = health.not_compared},
      .ranges = {.total = health.ranges.total,
                 .leaderless = health.ranges.leaderless,
                 .under_replicated = health.ranges.under_replicated},
      .nodes = {.live = health.live, .suspect = health.suspect, .dead = health.dead}};
  for (const service::Problem& problem : health.problems) {
    if (!problem.is_notice) out.reasons.push_back(problem.text());
    out.problems.push_back({.code = std::string(problem.code.name()),
                            .severity = std::string(problem.severity()),
                            .summary = problem.summary,
                            .advice = problem.advice,
                            .command = problem.command});
  }
  for (const service::ZoneHealth& zone : health.zones) {
    out.zones.push_back({.name = zone.name, .critical_groups = zone.critical_groups});
    for (const NodeId node : zone.nodes) out.zones.back().nodes.push_back(node.value);
  }
  for (const GroupId group : health.unused_without_quorum) {
    out.unused_without_quorum.push_back(group.value);
  }
  out.lagging_feeds.emplace();
  for (const service::FeedHealth& feed : health.feeds) {
    if (feed.is_lagging && !feed.is_lost) out.lagging_feeds->push_back(feed.name);
  }
  return out;
}

void check_stop(Call& call, service::StopRequest request) {
  std::string wrong = call.query.take_flag("allow_small_groups", request.allow_small_groups);
  if (!wrong.empty()) return send_problem(*call.exchange, std::move(wrong));
  auto show = [request](http::ExchangePtr exchange, const service::StopVerdict& verdict) {
    const responses::Verdict out{verdict.reasons.empty(), verdict.is_down, verdict.reasons,
                                 verdict.warnings};
    send_json(*exchange, request.zone.empty()
                             ? responses::body_text(responses::StopVerdict{request.node.value, out})
                             : responses::body_text(responses::ZoneStopVerdict{request.zone, out}));
  };
  call.context.admin.check_stop(std::move(request),
                                if_ok(std::move(call.exchange), std::move(show)));
}

}  // namespace

void show_health(Call& call) {
  call.context.admin.health([exchange = std::move(call.exchange)](const service::Health& health) {
    if (exchange->is_abandoned()) return;
    send_json(*exchange, responses::body_text(health_response(health)));
  });
}

void check_node_stop(Call& call) {
  service::StopRequest request;
  if (take_id(call, "no_such_node", request.node.value)) check_stop(call, std::move(request));
}

void check_zone_stop(Call& call) {
  service::StopRequest request;
  if (!http::percent_decode(call.path.name, request.zone) || !is_label_word(request.zone)) {
    return send_error(*call.exchange,
                      {StatusCode::kNotFound,
                       "the name of a zone has only letters, digits and . _ - /; multiraftctl "
                       "health lists the zones",
                       {},
                       "no_such_zone"});
  }
  check_stop(call, std::move(request));
}

void list_events(Call& call) {
  uint64_t since = 0;
  uint64_t limit = kEventsDefault;
  std::string wrong = call.query.take_number("since", 0, UINT64_MAX, since);
  if (wrong.empty()) wrong = call.query.take_number("limit", 1, kEventsMax, limit);
  if (wrong.empty() && !call.head.last_event_id.empty() &&
      !api::parse_number(call.head.last_event_id, since)) {
    wrong = "Last-Event-ID is not the id of an event";
  }
  if (!wrong.empty()) return send_problem(*call.exchange, std::move(wrong));
  if (call.head.accept.find("text/event-stream") != std::string_view::npos) {
    // The exchange owns the stream, which owns the watch: so the exchange still exists here.
    Task wake = [stream = &*call.exchange] { stream->resume(); };
    send_events(*call.exchange, std::make_unique<EventStream>(
                                    call.context.admin.watch_events(since, std::move(wake))));
    return call.exchange->finish();
  }
  responses::Events list;
  for (const env::KeptEvent& event : call.context.admin.events(since, static_cast<size_t>(limit))) {
    list.events.push_back(event_response(event));
  }
  send_json(*call.exchange, responses::body_text(list));
}

void show_group_metrics(Call& call) {
  call.context.admin.group_metrics([exchange = std::move(call.exchange)](std::string text) {
    if (exchange->is_abandoned()) return;
    send_text(*exchange, kMetricsType, std::move(text));
  });
}

}  // namespace multiraft::rest

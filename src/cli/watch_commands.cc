// The verbs top and events.

#include <chrono>
#include <cmath>
#include <map>
#include <memory>
#include <string>
#include <thread>
#include <utility>

#include "cli/node_metrics.h"
#include "cli/session.h"
#include "client/api/cluster.h"
#include "client/endpoint.h"
#include "responses/writer.h"

namespace multiraft::cli {
namespace {

using Clock = std::chrono::steady_clock;

std::unique_ptr<client::Client> client_for(const Session& session, const std::string& endpoint) {
  Result<env::Address> address = client::parse_endpoint(endpoint);
  return address ? session.client_for(std::move(*address), session.options().client) : nullptr;
}

// -- top

/// Collects the metrics of all nodes.
class Top {
 public:
  explicit Top(Session& session) : session_(session) {}

  /// Fills `document` with the nodes and their rates since the previous call.
  Answer look(json::value& document) {
    Answer answer = session_.call(client_api::list_nodes());
    if (!answer) return answer;
    json::array rows = rows_of(answer.document, "nodes");
    for (json::value& row : rows) {
      const auto node = responses::from_json<responses::Node>(row);
      add_traffic(node, row.as_object());
      add_numbers(node, answer.response.endpoint, row.as_object());
    }
    document = answer.document;
    document.as_object()["nodes"] = std::move(rows);
    return answer;
  }

 private:
  struct Seen {
    std::unique_ptr<client::Client> client;
    std::string address;
    NodeMetrics metrics;
    Clock::time_point at;
  };

  /// These come through the endpoint, so they are there even if the node itself cannot be reached.
  void add_traffic(const responses::Node& node, json::object& row) {
    const auto traffic = session_.peek(client_api::get_latest_traffic(std::to_string(node.id)));
    if (traffic->samples.empty()) return;
    const responses::TrafficSample& sample = traffic->samples.front();
    // A whole number stays one in the output, as it is in the response.
    const auto put = [&row](const char* name, double number) {
      row[name] = parse_json(responses::real_text(responses::kShortReal, number));
    };
    put("requests_per_s", sample.requests_per_s);
    put("errors_per_s", sample.errors_per_s);
    if (sample.p99_ms.value) put("request_p99_ms", *sample.p99_ms.value);
  }

  void add_numbers(const responses::Node& node, const std::string& asked, json::object& row) {
    std::string address = node.api_address;
    // An address without a host is on the machine that answered.
    if (address.starts_with(':')) address = asked.substr(0, asked.rfind(':')) + address;
    Seen& seen = seen_[node.id];
    if (seen.address != address) seen = {client_for(session_, address), address, {}, {}};
    if (node.state == "dead" || !seen.client) return;
    const auto response = seen.client->call(client_api::get_metrics().once().request);
    if (!response || response->status != 200) return;
    const Clock::time_point now = Clock::now();
    const double seconds = std::chrono::duration<double>(now - seen.at).count();
    NodeMetrics metrics = NodeMetrics::parse(response->body);
    const auto put = [&](const char* name, std::optional<double> value, double scale) {
      if (value && std::isfinite(*value)) row[name] = std::round(*value * scale * 10) / 10;
    };
    put("writes_per_s", metrics.rate(seen.metrics, "multiraft_writes_total", seconds), 1);
    put("reads_per_s", metrics.rate(seen.metrics, "multiraft_reads_total", seconds), 1);
    put("cpu_percent", metrics.rate(seen.metrics, "process_cpu_seconds_total", seconds), 100);
    put("request_p99_ms",
        metrics.quantile(seen.metrics, "multiraft_http_request_duration_seconds_bucket{route=\"kv",
                         0.99),
        1'000);
    if (const auto bytes = metrics.value("process_resident_memory_bytes")) {
      row["resident_bytes"] = static_cast<uint64_t>(*bytes);
    }
    seen.metrics = std::move(metrics);
    seen.at = now;
  }

  Session& session_;
  std::map<uint64_t, Seen> seen_;
};

Exit run_top(Session& session, const Arguments& arguments) {
  constexpr std::string_view kClearScreen = "\x1b[H\x1b[2J";
  const auto interval = parse_number(arguments.text("interval", "2"));
  const auto count = parse_number(arguments.text("count", "0"));
  if (!interval || *interval == 0 || *interval > 3'600 || !count) {
    return session.refuse_usage(
        "--interval must be 1 to 3600 seconds, and --count must be a number");
  }
  Top top(session);
  json::value document;
  if (const Answer first = top.look(document); !first) return first.exit;
  for (uint64_t shown = 0; *count == 0 || shown < *count; ++shown) {
    std::this_thread::sleep_for(std::chrono::seconds(*interval));
    if (const Answer answer = top.look(document); !answer) {
      if (*count != 0 || answer.is_other_cluster) return answer.exit;
      continue;  // The session has printed the reason. The cluster may recover.
    }
    if (session.out_is_terminal()) session.write(kClearScreen);
    session.show_rows({{"ID", "id"},
                       {"STATE", "state"},
                       {"LEADS", "leaders"},
                       {"WRITES/S", "writes_per_s"},
                       {"READS/S", "reads_per_s"},
                       {"REQUESTS/S", "requests_per_s"},
                       {"ERRORS/S", "errors_per_s"},
                       {"REQUEST P99 MS", "request_p99_ms"},
                       {"CPU %", "cpu_percent"},
                       {"MEMORY", "resident_bytes"},
                       {"FREE", "disk.free_bytes"}},
                      document, "nodes");
    session.flush();
  }
  return Exit::kOk;
}

// -- events

/// Sets `last_id` to the id of the last event, if there is one.
void print_cluster_events(Session& session, const json::value& document, std::string& last_id) {
  for (const json::value& row : rows_of(document, "events")) {
    const auto event = responses::from_json<responses::Event>(row);
    last_id = std::to_string(event.id);
    if (!session.shows_tables()) {
      session.show_item(row);
      continue;
    }
    std::string line = event.time + "  " + event.severity;
    line.resize(std::max(line.size(), event.time.size() + 10), ' ');
    line += " " + printable(event.text);
    for (const auto& [name, value] : event.labels.pairs)
      line += " " + name + "=" + printable(value);
    session.write(line + "\n");
  }
  session.flush();
}

/// Each node numbers its own events, so they must all come from the node that responded first. A
/// proxy may choose another node for each request, so this polls and drops the responses of others.
Exit follow_events(Session& session, const client::Response& first, std::string last_id) {
  constexpr int kMissesPerPause = 10;
  constexpr int kMissesReported = 5 * kMissesPerPause;
  constexpr std::string_view kNodeField = "Multiraft-Served-By";
  const std::string node(first.field(kNodeField));
  const std::unique_ptr<client::Client> client = client_for(session, first.endpoint);
  bool is_reported = false;
  for (int64_t misses = 0;;) {
    const auto poll = client_api::list_events().with_parameter("since", last_id).once();
    const auto response = client->call(poll.request);
    if (response.status().code() == StatusCode::kWrongNode ||
        is_revoked_certificate(response.status())) {
      return session.judge(response).exit;
    }
    json::value document;
    if (client_api::read_document(response, poll.shape,
                                  client_api::FieldTypes::match<responses::Events>, document)) {
      if (!std::exchange(is_reported, true)) {
        const std::string status =
            response ? " (HTTP status " + std::to_string(response->status) + ")" : "";
        session.complain(first.endpoint + " does not respond" + status + "; waiting for it");
      }
    } else if (response->field(kNodeField) != node) {
      if (++misses == kMissesReported) {
        session.complain(first.endpoint + " no longer leads to node " + node + "; waiting for it");
      }
      if (misses % kMissesPerPause != 0) continue;
    } else {
      is_reported = false;
      misses = 0;
      print_cluster_events(session, document, last_id);
    }
    std::this_thread::sleep_for(std::chrono::milliseconds(250));
  }
}

Exit run_events(Session& session, const Arguments& arguments) {
  const std::string& since = arguments.text("since");
  if (!since.empty() && !parse_number(since))
    return session.refuse_usage("--since must be a number");
  const Answer answer = session.call(client_api::list_events().with_parameter("since", since));
  if (!answer) return answer.exit;
  const bool goes_on = arguments.has("watch");
  if (!goes_on && !session.shows_tables()) return session.show_rows({}, answer, "events");
  std::string last_id = since;
  print_cluster_events(session, answer.document, last_id);
  return goes_on ? follow_events(session, answer.response, last_id) : Exit::kOk;
}

}  // namespace

std::vector<Command> watch_commands() {
  return {
      {"top",
       "Shows live statistics for each node until interrupted.",
       {},
       {{"interval", "SECONDS", "time between updates (default: 2)"},
        {"count", "N", "exit after this many updates"}},
       run_top,
       kShowsCluster},
      {"events",
       "Lists the events in the event log of one node.",
       {},
       {{"since", "ID", "only events after this one"},
        {"watch", "", "keep printing new events until interrupted"}},
       run_events,
       kShowsCluster},
  };
}

}  // namespace multiraft::cli

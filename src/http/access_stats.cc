#include "http/access_stats.h"

#include <algorithm>
#include <cstdio>

namespace multiraft::http {
namespace {

/// The status codes that are sent. Any other is counted in the last slot.
constexpr std::array<uint16_t, AccessStats::kStatusSlots - 1> kStatuses = {
    200, 204, 304, 307, 400, 403, 404, 405, 408, 409, 412, 413, 414, 415, 417, 421,
    429, 431, 500, 503, 504, 507, 100, 501, 505, 201, 202, 410, 422, 302, 401};

size_t slot_of(uint16_t status) {
  return static_cast<size_t>(std::find(kStatuses.begin(), kStatuses.end(), status) -
                             kStatuses.begin());
}

std::string metric_head(const std::string& name, const char* type, const char* help) {
  return "# HELP " + name + " " + help + "\n# TYPE " + name + " " + type + "\n";
}

std::string seconds_text(double seconds, int digits) {
  char text[32];
  std::snprintf(text, sizeof text, "%.*g", digits, seconds);
  return text;
}

std::string durations_text(const std::string& name, const std::string& label,
                           const LatencyBuckets& durations) {
  if (durations.count() == 0) return {};
  const std::string bucket = name + "_bucket{" + label + ",le=\"";
  const std::string count = std::to_string(durations.count());
  std::string out;
  for (size_t i = 0; i < LatencyBuckets::kEndsUs.size(); ++i) {
    out += bucket + seconds_text(static_cast<double>(LatencyBuckets::kEndsUs[i]) / 1e6, 6) +
           "\"} " + std::to_string(durations.count_through(i)) + "\n";
  }
  out += bucket + "+Inf\"} " + count + "\n";
  out += name + "_sum{" + label + "} " +
         seconds_text(static_cast<double>(durations.sum_ns()) / 1e9, 9) + "\n";
  return out + name + "_count{" + label + "} " + count + "\n";
}

}  // namespace

void AccessStats::record(size_t route, uint16_t status, int64_t duration_ns) {
  Route& r = routes_[route];
  r.by_status[slot_of(status)].add();
  r.durations.record(duration_ns);
}

uint64_t AccessStats::failures(size_t route) const {
  uint64_t count = 0;
  for (size_t slot = 0; slot < kStatuses.size(); ++slot) {
    const bool is_failure = kStatuses[slot] == 429 || kStatuses[slot] >= 500;
    if (is_failure) count += routes_[route].by_status[slot].value();
  }
  return count;
}

void AccessStats::add_to(ConnectionLoad& load) const {
  const uint64_t closed = connections_closed.value();
  load.connections += std::max(connections_accepted.value(), closed) - closed;
  load.backlog_bytes += backlog_bytes.value();
}

std::string AccessStats::render(std::span<const AccessStats* const> all) {
  const auto sum = [all](Counter AccessStats::*counter) {
    uint64_t total = 0;
    for (const AccessStats* stats : all) total += (stats->*counter).value();
    return total;
  };
  const uint64_t accepted = sum(&AccessStats::connections_accepted);
  const uint64_t closed = sum(&AccessStats::connections_closed);
  std::string out =
      metric_text("multiraft_http_connections", "gauge", "Open connections of clients",
                  accepted - std::min(accepted, closed));
  out +=
      metric_text("multiraft_http_connections_total", "counter", "Connections accepted", accepted);
  out += metric_text("multiraft_http_connections_refused_total", "counter",
                     "Connections refused because the limit was reached",
                     sum(&AccessStats::connections_refused));
  out += metric_text("multiraft_http_timeouts_total", "counter", "Clients that were too slow",
                     sum(&AccessStats::timeouts));
  out +=
      metric_text("multiraft_http_protocol_errors_total", "counter",
                  "Requests that were malformed or too large", sum(&AccessStats::protocol_errors));

  out += metric_head("multiraft_http_requests_total", "counter", "Requests answered");
  const std::string histogram = "multiraft_http_request_duration_seconds";
  std::string histograms =
      metric_head(histogram, "histogram", "Time from the complete request to its response");
  const std::span<const std::string_view> routes = all.front()->route_names_;
  for (size_t route = 0; route < routes.size(); ++route) {
    const std::string label = "route=\"" + std::string(routes[route]) + "\"";
    for (size_t slot = 0; slot < kStatusSlots; ++slot) {
      uint64_t n = 0;
      for (const AccessStats* stats : all) n += stats->routes_[route].by_status[slot].value();
      if (n == 0) continue;
      const std::string code = std::to_string(slot < kStatuses.size() ? kStatuses[slot] : 0);
      out += "multiraft_http_requests_total{" + label + ",code=\"" + code + "\"} " +
             std::to_string(n) + "\n";
    }
    LatencyBuckets durations;
    for (const AccessStats* stats : all) durations.merge(stats->durations(route));
    histograms += durations_text(histogram, label, durations);
  }
  return out + histograms;
}

std::string metric_text(const std::string& name, const char* type, const char* help,
                        uint64_t value) {
  return metric_head(name, type, help) + name + " " + std::to_string(value) + "\n";
}

}  // namespace multiraft::http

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

template <class... Args>
void append(std::string& out, const char* format, Args... args) {
  char line[256];
  int n = 0;
  if constexpr (sizeof...(args) == 0) {
    n = std::snprintf(line, sizeof line, "%s", format);
  } else {
    n = std::snprintf(line, sizeof line, format, args...);
  }
  out.append(line, std::min(static_cast<size_t>(std::max(n, 0)), sizeof line - 1));
}

void header(std::string& out, const char* name, const char* type, const char* help) {
  append(out, "# HELP %s %s\n# TYPE %s %s\n", name, help, name, type);
}

unsigned long long number(uint64_t value) { return value; }

template <class Get>
uint64_t sum(std::span<const AccessStats* const> all, Get get) {
  uint64_t total = 0;
  for (const AccessStats* stats : all) total += get(*stats).value();
  return total;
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

std::string AccessStats::render(std::span<const AccessStats* const> all) {
  std::string out;
  const uint64_t accepted = sum(
      all, [](auto& s) -> auto& { return s.connections_accepted; });
  const uint64_t closed = sum(
      all, [](auto& s) -> auto& { return s.connections_closed; });
  header(out, "multiraft_http_connections", "gauge", "Open connections of clients");
  append(out, "multiraft_http_connections %llu\n", number(accepted - std::min(accepted, closed)));
  const auto counter = [&](const char* name, const char* help, uint64_t value) {
    header(out, name, "counter", help);
    append(out, "%s %llu\n", name, number(value));
  };
  counter("multiraft_http_connections_total", "Connections accepted", accepted);
  counter("multiraft_http_connections_refused_total",
          "Connections refused because the limit was reached",
          sum(
              all, [](auto& s) -> auto& { return s.connections_refused; }));
  counter("multiraft_http_timeouts_total", "Clients that were too slow",
          sum(
              all, [](auto& s) -> auto& { return s.timeouts; }));
  counter("multiraft_http_protocol_errors_total", "Requests that were malformed or too large",
          sum(
              all, [](auto& s) -> auto& { return s.protocol_errors; }));

  header(out, "multiraft_http_requests_total", "counter", "Requests answered");
  const std::span<const std::string_view> routes = all.front()->route_names_;
  for (size_t route = 0; route < routes.size(); ++route) {
    for (size_t slot = 0; slot < kStatusSlots; ++slot) {
      const uint64_t n = sum(
          all, [&](auto& s) -> auto& { return s.routes_[route].by_status[slot]; });
      if (n == 0) continue;
      append(out, "multiraft_http_requests_total{route=\"%s\",code=\"%u\"} %llu\n",
             routes[route].data(), slot < kStatuses.size() ? kStatuses[slot] : 0U, number(n));
    }
  }
  header(out, "multiraft_http_request_duration_seconds", "histogram",
         "Time from the complete request to its answer");
  for (size_t route = 0; route < routes.size(); ++route) render_route(all, route, out);
  return out;
}

void AccessStats::render_route(std::span<const AccessStats* const> all, size_t route,
                               std::string& out) {
  constexpr const char* kName = "multiraft_http_request_duration_seconds";
  const char* name = all.front()->route_names_[route].data();
  constexpr double kUsPerSecond = 1e6;
  constexpr double kNsPerSecond = 1e9;
  LatencyBuckets durations;
  for (const AccessStats* stats : all) durations.merge(stats->routes_[route].durations);
  const auto count = number(durations.count());
  if (count == 0) return;
  for (size_t i = 0; i < LatencyBuckets::kEndsUs.size(); ++i) {
    append(out, "%s_bucket{route=\"%s\",le=\"%g\"} %llu\n", kName, name,
           static_cast<double>(LatencyBuckets::kEndsUs[i]) / kUsPerSecond,
           number(durations.count_through(i)));
  }
  append(out, "%s_bucket{route=\"%s\",le=\"+Inf\"} %llu\n", kName, name, count);
  append(out, "%s_sum{route=\"%s\"} %.9g\n", kName, name,
         static_cast<double>(durations.sum_ns()) / kNsPerSecond);
  append(out, "%s_count{route=\"%s\"} %llu\n", kName, name, count);
}

}  // namespace multiraft::http

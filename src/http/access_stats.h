#pragma once
// Counts the HTTP traffic of one worker, for /metrics.

#include <array>
#include <cstddef>
#include <cstdint>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "base/counter.h"
#include "base/latency_buckets.h"

namespace multiraft::http {

/// What the connections of all workers hold at present.
struct ConnectionLoad {
  uint64_t connections = 0;
  uint64_t backlog_bytes = 0;
};

class AccessStats {
 public:
  /// The names of the routes by which requests are counted; they must have static storage. `route`
  /// in record() is an index into this list. The first one is for requests that reach no handler.
  explicit AccessStats(std::span<const std::string_view> route_names)
      : route_names_(route_names), routes_(route_names.size()) {}

  static constexpr size_t kStatusSlots = 32;

  void record(size_t route, uint16_t status, int64_t duration_ns);

  Counter connections_accepted;
  Counter connections_closed;
  Counter connections_refused;  ///< Above the limit for connections.
  Counter timeouts;             ///< Clients too slow to send (408) or to read.
  Counter protocol_errors;      ///< Requests that reached no handler.
  Counter backlog_bytes;        ///< At present; see Limits::backlog_bytes_per_worker_max.

  /// Any thread.
  const LatencyBuckets& durations(size_t route) const { return routes_[route].durations; }
  /// The answers that are the node's fault: 429, and 500 and above. Any thread.
  uint64_t failures(size_t route) const;

  /// Any thread.
  void add_to(ConnectionLoad& load) const;
  /// The sums of all workers, which must have the same routes, in Prometheus text format.
  static std::string render(std::span<const AccessStats* const> all);

 private:
  struct Route {
    std::array<Counter, kStatusSlots> by_status;
    LatencyBuckets durations;
  };

  const std::span<const std::string_view> route_names_;
  std::vector<Route> routes_;
};

/// A metric without labels, in Prometheus text format. `type`: "counter" or "gauge".
std::string metric_text(const std::string& name, const char* type, const char* help,
                        uint64_t value);

}  // namespace multiraft::http

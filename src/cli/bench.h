#pragma once
// Measures a cluster under load: many connections, each with one request at a time.

#include <cstdint>
#include <functional>
#include <string>

#include "base/histogram.h"
#include "multiraft/client.h"
#include "multiraft/status.h"

namespace multiraft::cli {

struct BenchOptions {
  client::Options client;  ///< Connections are spread over its endpoints.
  std::string keyspace;    ///< "/v1/groups/1"
  bool writes = true;      ///< False: reads.
  /// Each write names the last version of its key, and succeeds only if nobody wrote in between.
  /// Each connection has its own keys.
  bool conditional = false;
  size_t connections = 64;
  int64_t duration_ns = 0;
  size_t value_bytes = 128;
  uint64_t keys = 100'000;  ///< Random keys "bench/0", "bench/1" ...
  /// Called once per second, on another thread, with the number of successful requests.
  std::function<void(int64_t elapsed_ns, uint64_t requests)> on_progress;
};

struct BenchReport {
  Histogram latency_ns;  ///< For successful requests.
  uint64_t failed = 0;
  std::string last_failure;  ///< The reason of the last one.
  int64_t elapsed_ns = 0;
};

/// Blocks for the duration of the test. kInvalidArgument: as for Client::create().
Result<BenchReport> run_bench(const BenchOptions& options);

}  // namespace multiraft::cli

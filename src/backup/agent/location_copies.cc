#include "backup/agent/location_copies.h"

#include <algorithm>
#include <optional>
#include <vector>

#include "backup/agent/catalog.h"
#include "client/api/retry.h"

namespace multiraft::agent {

Result<bool> is_behind(storage::Storage& storage, const Record& record) {
  const uint64_t newest_ms = record.period.newest_ms;
  if (newest_ms == 0) return false;
  Result<std::vector<RunId>> ids = list_segments(storage);
  if (!ids) return ids.status();
  std::ranges::sort(*ids, std::greater());
  // A later time in an older segment only shows that the clock has gone back.
  bool is_at_end = true;
  for (const RunId& id : *ids) {
    if (id.time_ms == newest_ms) return false;
    const Result<std::vector<Point>> points = list_points(storage, id);
    if (!points) return points.status();
    if (points->empty()) continue;
    if (std::exchange(is_at_end, false) && points->back().time_ms > newest_ms) return false;
    if (std::ranges::count(*points, newest_ms, &Point::time_ms) > 0) return false;
  }
  return true;
}

Result<bool> is_recorded_location(env::Environment& env, client::Client& client,
                                  storage::Storage& storage, const std::string& address,
                                  const Record& record) {
  constexpr int64_t kPatienceNs = 30 * env::kSecond;
  if (record.location == address) return true;
  if (has_no_agent(record)) return false;
  const Result<bool> was_behind = is_behind(storage, record);
  if (!was_behind) return was_behind.status();
  if (*was_behind) return false;
  // A recent copy has every point that the record shows, and perhaps one more, so only a point that
  // is cut from now on proves anything. Without the request, it only takes longer.
  if (Record requested; record.has_checks) (void)request_point(client, record.name, requested);
  const uint64_t since_ms = std::max(record.now_ms, record.period.newest_ms);
  for (const auto until = env.clock().now() + kPatienceNs; env.clock().now() < until;) {
    (void)client_api::pause(env, 250 * env::kMillisecond);
    std::optional<Record> later;
    if (const client_api::MaybeFailure failure = read_record(client, record.name, later)) {
      return client_api::status_of(*failure);
    }
    if (!later) break;
    if (later->period.newest_ms <= since_ms) continue;
    const Result<bool> lacks_it = is_behind(storage, *later);
    if (!lacks_it) return lacks_it.status();
    return !*lacks_it;
  }
  return false;
}

bool has_no_agent(const Record& record) {
  // An agent reports at least every five seconds. One that was killed stays in the record.
  constexpr uint64_t kSilenceMs = 15'000;
  return record.agent.empty() ||
         (record.period.newest_ms != 0 && record.reported_ms + kSilenceMs < record.now_ms);
}

}  // namespace multiraft::agent

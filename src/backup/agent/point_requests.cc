#include "backup/agent/point_requests.h"

#include "backup/agent/record.h"

namespace multiraft::agent {
namespace {

/// The reports also return the record, but a rollback refuses writes for as long as it waits.
constexpr int64_t kRequestPollNs = 500 * env::kMillisecond;
constexpr int64_t kRequestPollTimeoutMs = 3'000;

}  // namespace

PointRequests::PointRequests(Workplace& place, Archiver& archiver)
    : place_(place),
      archiver_(archiver),
      client_(place.clients.make(kRequestPollTimeoutMs)),
      routine_(place.env, "backup-requests", [this] { return serve(); }) {}

bool PointRequests::needs_connection() const {
  const MutexLock lock(mutex_);
  return before_connection_ < demanded_;
}

void PointRequests::note_connection() {
  const MutexLock lock(mutex_);
  before_connection_ = demanded_;
}

bool PointRequests::needs_point() const {
  const MutexLock lock(mutex_);
  return met_ < before_connection_;
}

void PointRequests::note_point(const Point& point) {
  const MutexLock lock(mutex_);
  if (met_ == before_connection_) return;
  met_ = before_connection_;
  met_at_ms_ = point.time_ms;
  routine_.wake();
}

uint64_t PointRequests::demand_point() {
  const MutexLock lock(mutex_);
  return ++demanded_;
}

env::MonotonicTime PointRequests::serve() {
  if (request_) report_if_served();
  if (!request_ && place_.reporter.record().has_checks) take_request();
  return place_.env.clock().now() + kRequestPollNs;
}

void PointRequests::take_request() {
  std::optional<Record> record;
  // The stream reports an outage of the cluster.
  if (read_record(*client_, place_.identity.name, record) || !record) return;
  // Without a base that has been checked, neither a point nor a set of groups can be restored.
  if (!record->wants_point() || record->period.newest_ms == 0 || !archiver_.is_restorable()) return;
  // The keys do not wait for a large group. But a restore to the reported time uses only the sets
  // that have ended by then, so the point that counts comes second. Usually the stream notices both
  // demands at once.
  demand_point();
  // A group that is down must not hold up a rollback of keys. The report has its error.
  (void)archiver_.save_changed_groups();
  request_ = {record->point_requests, demand_point()};
}

void PointRequests::report_if_served() {
  uint64_t point_ms = 0;
  {
    const MutexLock lock(mutex_);
    if (met_ < request_->demand) return;
    point_ms = met_at_ms_;
  }
  const auto set_served = [this](uint64_t number, uint64_t time_ms) {
    place_.reporter.update([&](Report& report) {
      report.point_requests_served = number;
      report.served_point_ms = time_ms;
    });
  };
  // Otherwise, or if the report fails, the record still has the request, and it is served again.
  if (archiver_.is_restorable()) {
    set_served(request_->number, point_ms);
    (void)place_.reporter.confirm();
    // After `backup forget`, the requests are counted from the beginning.
    set_served(0, 0);
  }
  request_.reset();
}

}  // namespace multiraft::agent

#pragma once
// Serves the requests for a restore point that the cluster's record of the backup counts.

#include <cstdint>
#include <memory>
#include <optional>

#include "backup/agent/archiver.h"
#include "backup/agent/layout.h"
#include "backup/agent/routine.h"
#include "backup/agent/workplace.h"
#include "base/mutex.h"

namespace multiraft::agent {

/// Its thread watches the record. For a request, it saves the groups and users that have changed,
/// has the stream connect again, and reports the first point of that connection.
class PointRequests {
 public:
  /// The arguments outlive it.
  PointRequests(Workplace& place, Archiver& archiver);
  /// End the turn first.
  ~PointRequests() { routine_.stop(); }

  void start() { routine_.wake(); }

  // -- For the stream.
  /// True if the present connection is older than a request, so that its points cannot serve it.
  bool needs_connection() const;
  void note_connection();
  /// True if the next checkpoint must become a point, even if nothing has changed.
  bool needs_point() const;
  /// The point is durable, and comes from the present connection.
  void note_point(const Point& point);

 private:
  struct Request {
    uint64_t number = 0;  ///< Record::point_requests.
    uint64_t demand = 0;
  };

  env::MonotonicTime serve();
  void take_request();
  void report_if_served();
  uint64_t demand_point();

  Workplace& place_;
  Archiver& archiver_;
  // -- Used on the thread.
  const std::unique_ptr<client::Client> client_;
  std::optional<Request> request_;

  // -- Demands for a point are numbered. Each number here is that of the last such demand.
  mutable Mutex mutex_;
  uint64_t demanded_ MR_GUARDED_BY(mutex_) = 0;
  uint64_t before_connection_ MR_GUARDED_BY(mutex_) = 0;
  uint64_t met_ MR_GUARDED_BY(mutex_) = 0;
  uint64_t met_at_ms_ MR_GUARDED_BY(mutex_) = 0;

  Routine routine_;
};

}  // namespace multiraft::agent

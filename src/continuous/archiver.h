#pragma once
// The work of a follower that runs beside its stream of changes: bases, sets of groups, retention.

#include <absl/functional/function_ref.h>

#include <cstdint>
#include <memory>
#include <optional>

#include "backup/clients.h"
#include "backup/snapshot_holder.h"
#include "base/mutex.h"
#include "continuous/follow_options.h"
#include "continuous/layout.h"
#include "continuous/reporter.h"
#include "storage/storage.h"

namespace multiraft::continuous {

/// Has its own thread, which retries whatever fails. Its methods are for the stream's thread.
class Archiver {
 public:
  /// Takes the snapshot for `base` with the archiver's holder, and begins its segment.
  using BeginBase = absl::FunctionRef<backup::MaybeFailure(const RunId& base, backup::Snapshot&)>;

  /// All arguments outlive it. `base_ms` and `groups_ms` are the times of the base and the groups
  /// that the stream's chain builds on, or 0 if a base is needed.
  Archiver(backup::Clients& clients, storage::Storage& storage, backup::SnapshotHolder& snapshots,
           Reporter& reporter, const FollowOptions& options, uint64_t base_ms, uint64_t groups_ms);
  /// Stops the clients.
  ~Archiver();

  /// The stream has made this point durable.
  void note_point(const Point& point);
  /// The stream cannot continue its chain, and waits for a base.
  void lose_chain();
  /// True if a base waits for serve_snapshot(). Waits up to `timeout_ns` for that.
  bool wants_snapshot(int64_t timeout_ns = 0);
  /// Call it only between two streams, because no checkpoint of the new segment may be older than
  /// the snapshot.
  void serve_snapshot(BeginBase begin);

 private:
  struct SnapshotRequest {
    RunId base;
    bool is_served = false;
    backup::MaybeFailure failure{};
    backup::Snapshot snapshot{};
    uint64_t chain = 0;  ///< The chain_ that the base belongs to.
    uint64_t time_ms = 0;
  };

  void run();
  /// Saves a base if one is due, or else a set of groups if that is due.
  Status save_if_due();
  Status save(bool is_base);
  backup::MaybeFailure request_snapshot(SnapshotRequest& request);
  /// Deletes what is obsolete, and asks for a base if the chain has lost a file.
  Status tidy();

  backup::Clients& clients_;
  env::Environment& env_;
  storage::Storage& storage_;
  backup::SnapshotHolder& snapshots_;
  Reporter& reporter_;
  const FollowOptions& options_;
  // -- Used on the thread.
  uint64_t groups_ms_;
  env::MonotonicTime tidy_at_;

  Mutex mutex_;
  Condition changed_;
  bool stops_ MR_GUARDED_BY(mutex_) = false;
  uint64_t chain_ MR_GUARDED_BY(mutex_) = 0;  ///< Counts the chains that were lost.
  uint64_t base_ms_ MR_GUARDED_BY(mutex_);    ///< 0: the stream's points cannot be restored yet.
  std::optional<Point> tip_ MR_GUARDED_BY(mutex_);
  SnapshotRequest* request_ MR_GUARDED_BY(mutex_) = nullptr;
  const std::unique_ptr<env::Executor> thread_;
};

}  // namespace multiraft::continuous

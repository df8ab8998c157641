#pragma once
// The work of a follower that runs beside its stream of changes: bases, sets of groups, retention.

#include <absl/functional/function_ref.h>

#include <cstdint>
#include <memory>
#include <optional>

#include "backup/clients.h"
#include "backup/snapshot_holder.h"
#include "base/backoff.h"
#include "base/mutex.h"
#include "continuous/catalog.h"
#include "continuous/follow_options.h"
#include "continuous/reporter.h"
#include "storage/storage.h"

namespace multiraft::continuous {

/// Has its own thread, which retries whatever fails. Its methods are for the stream's thread.
class Archiver {
 public:
  /// Takes the snapshot for `base` with the archiver's holder, and begins its segment.
  using BeginBase = absl::FunctionRef<backup::MaybeFailure(const RunId& base, backup::Snapshot&)>;

  /// The references outlive it. `plan` is that of the stream's last point; null if a base is
  /// needed.
  Archiver(backup::Clients& clients, storage::Storage& storage, backup::SnapshotHolder& snapshots,
           Reporter& reporter, const FollowOptions& options, const RestorePlan* plan);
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
    RunId segment{};
  };

  /// When something that has failed may be tried again.
  struct Retry {
    env::MonotonicTime at;
    Backoff pauses{env::kSecond, 300 * env::kSecond};
  };

  /// Returns false once the clients are stopped.
  bool wait_for_next_round();
  void run();
  /// Saves a base if one is due, or else a set of groups if that is due.
  void save_if_due();
  Status save(bool is_base);
  backup::MaybeFailure request_snapshot(SnapshotRequest& request);
  /// Deletes what is obsolete, and asks for a base if the chain has lost a file.
  Status tidy();
  /// A cheap sample of what tidy() checks, for a location that has been wiped.
  bool has_lost_files();

  backup::Clients& clients_;
  env::Environment& env_;
  storage::Storage& storage_;
  backup::SnapshotHolder& snapshots_;
  Reporter& reporter_;
  const FollowOptions& options_;
  // -- Used on the thread.
  RunId base_;  ///< The newest one.
  uint64_t groups_ms_;
  bool lacks_groups_;  ///< The newest base was saved while a group was unavailable.
  env::MonotonicTime tidy_at_;
  Retry base_retry_{tidy_at_};
  Retry groups_retry_{tidy_at_};

  Mutex mutex_;
  Condition changed_;
  bool stops_ MR_GUARDED_BY(mutex_) = false;
  uint64_t chain_ MR_GUARDED_BY(mutex_) = 0;  ///< Counts the chains that were lost.
  uint64_t base_ms_ MR_GUARDED_BY(mutex_);    ///< 0: the stream's points cannot be restored yet.
  std::optional<Point> tip_ MR_GUARDED_BY(mutex_);
  SnapshotRequest* request_ MR_GUARDED_BY(mutex_) = nullptr;
  const std::unique_ptr<env::Executor> thread_;
};

/// Removes what `options` no longer keep. No archive may be in the course of being saved.
Status apply_retention(env::Environment& env, storage::Storage& storage, const Catalog& catalog,
                       Reporter& reporter, const FollowOptions& options);

}  // namespace multiraft::continuous

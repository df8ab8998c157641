#pragma once
// The work of a follower that runs beside its stream of changes: it saves bases, checks the
// location, reports what can be restored, and applies retention.

#include <absl/functional/function_ref.h>

#include <cstdint>
#include <functional>
#include <optional>

#include "backup/snapshot_holder.h"
#include "base/mutex.h"
#include "continuous/base_pacing.h"
#include "continuous/catalog.h"
#include "continuous/group_saver.h"
#include "continuous/restorable.h"
#include "continuous/retention.h"
#include "continuous/routine.h"
#include "continuous/workplace.h"

namespace multiraft::continuous {

/// Has one thread for bases and one for checks, which retry whatever fails. Only a check of the
/// location decides that the stream's points can be restored. Its methods are for the stream.
class Archiver {
 public:
  /// Takes the snapshot for `base` with the archiver's holder, and begins its segment.
  using BeginBase = absl::FunctionRef<backup::MaybeFailure(const RunId& base, backup::Snapshot&)>;

  /// The arguments outlive it.
  Archiver(Workplace& place, backup::SnapshotHolder& snapshots);
  /// Ends the turn.
  ~Archiver();

  /// Applies retention once, and starts the threads. They wait for note_point() or lose_chain().
  void start(const Catalog& catalog);
  /// The stream has made this point durable.
  void note_point(const Point& point);
  /// The stream has no chain to continue, and waits for a base.
  void lose_chain();
  /// False if the stream's points lack a base or a file.
  bool is_restorable();
  /// True if a base waits for serve_snapshot(). Waits up to `timeout_ns` for that.
  bool wants_snapshot(int64_t timeout_ns = 0);
  /// Call it only between two streams, because no checkpoint of the new segment may be older than
  /// the snapshot.
  void serve_snapshot(BeginBase begin);
  /// For a follower that is ending. Blocks.
  void save_changed_groups() { groups_.save_changed(); }
  void save_ages() {
    checks_.run_between_steps([this] { retention_.save_ages(); });
  }

 private:
  enum class Chain : uint8_t {
    kUnchecked,   ///< It is new, or a base has just ended.
    kRestorable,  ///< Each point is reported.
    kBroken,      ///< A base is needed.
  };

  struct SnapshotRequest {
    RunId base;
    bool is_served = false;
    backup::MaybeFailure failure{};
    backup::Snapshot snapshot{};
    RunId segment{};
  };

  /// What was known before a catalog was loaded.
  struct Before {
    std::optional<Point> tip;
    uint64_t changes = 0;
    uint64_t requests_served = 0;
  };

  env::MonotonicTime save_base_if_due();
  Status save_base(SnapshotRequest& request);
  backup::MaybeFailure request_snapshot(SnapshotRequest& request);

  env::MonotonicTime check_if_due();
  Status check();
  /// Ok if the catalog can restore `tip`.
  Status judge(const Catalog& catalog, const Point& tip);
  void take_verdict(const Catalog& catalog, const Before& before);
  void report_contents(const Catalog& catalog, const Before& before, uint64_t now_ms);
  void apply_retention(const Catalog& catalog, const Before& before);
  Status prepare_removal();
  void request_check() MR_REQUIRES(mutex_);

  Workplace& place_;
  env::Clock& clock_;
  backup::SnapshotHolder& snapshots_;
  // -- Used on the thread for bases.
  uint64_t requests_attempted_ = 0;
  // -- Used on the thread for checks.
  Retention retention_;
  std::function<void()> before_removal_;  ///< Null once it has run in a round of retention.
  Sampler sampler_;
  env::MonotonicTime sample_at_;
  uint64_t verified_ms_ = 0;  ///< Each `verify` is followed by a check.

  Mutex mutex_;
  Condition changed_;
  bool stops_ MR_GUARDED_BY(mutex_) = false;
  Chain chain_ MR_GUARDED_BY(mutex_) = Chain::kUnchecked;
  /// Counts the chains that were lost and the bases that were saved, which outdate a check.
  uint64_t changes_ MR_GUARDED_BY(mutex_) = 0;
  std::optional<Point> tip_ MR_GUARDED_BY(mutex_);
  uint64_t newest_ms_ MR_GUARDED_BY(mutex_) = 0;  ///< Of the chain's last change file.
  RunId base_ MR_GUARDED_BY(mutex_);              ///< The newest one that has been complete.
  bool is_base_lost_ MR_GUARDED_BY(mutex_) = false;
  std::optional<env::MonotonicTime> base_due_at_ MR_GUARDED_BY(mutex_);
  uint64_t requests_served_ MR_GUARDED_BY(mutex_) = 0;
  /// `verify` has reported damage before this base, and may have been unable to mark the file.
  RunId first_trusted_ MR_GUARDED_BY(mutex_);
  env::MonotonicTime check_at_ MR_GUARDED_BY(mutex_);
  SnapshotRequest* request_ MR_GUARDED_BY(mutex_) = nullptr;

  GroupSaver groups_;
  Routine bases_;
  Routine checks_;
};

}  // namespace multiraft::continuous

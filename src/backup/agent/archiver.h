#pragma once
// The work of an agent that runs beside its stream of changes: it saves bases, checks the
// location, reports what can be restored, and applies retention.

#include <absl/functional/function_ref.h>

#include <cstdint>
#include <functional>
#include <optional>

#include "backup/agent/catalog.h"
#include "backup/agent/chain_planner.h"
#include "backup/agent/group_saver.h"
#include "backup/agent/restorable.h"
#include "backup/agent/retention.h"
#include "backup/agent/routine.h"
#include "backup/agent/scrubber.h"
#include "backup/agent/shared_bases.h"
#include "backup/agent/workplace.h"
#include "backup/snapshot_holder.h"
#include "base/mutex.h"

namespace multiraft::agent {

/// Has one thread for bases and one for checks, which do the I/O that a ChainPlanner asks for. Its
/// methods are for the stream.
class Archiver {
 public:
  /// Takes the snapshot for `base` with the archiver's holder, and begins its segment.
  using BeginBase =
      absl::FunctionRef<client_api::MaybeFailure(const RunId& base, backup::Snapshot&)>;

  /// The arguments outlive it.
  Archiver(Workplace& place, backup::SnapshotHolder& snapshots);
  /// Ends the turn.
  ~Archiver();

  /// Call it before start(). Returns true if the base will be continued, which needs its snapshot.
  bool adopt(UnfinishedBase base);
  /// Applies retention once, and starts the threads. They wait for note_point() or lose_chain().
  void start(const Catalog& catalog);
  /// The stream has made this point durable.
  void note_point(const Point& point);
  /// Checks the location, which reports its gaps.
  void note_gap();
  /// The stream has no chain to continue, and waits for a base.
  void lose_chain();
  /// False if the stream's points lack a base or a file.
  bool is_restorable();
  /// True if a base waits for serve_snapshot(). Waits up to `timeout_ns` for that.
  bool wants_snapshot(int64_t timeout_ns = 0);
  /// Call it only between two streams, because no checkpoint of the new segment may be older than
  /// the snapshot.
  void serve_snapshot(BeginBase begin);
  /// See GroupSaver::save_changed(). Any thread.
  Status save_changed_groups() { return groups_.save_changed(); }
  /// For an agent that is ending. Blocks.
  void save_ages() {
    checks_.run_between_steps([this] { retention_.save_ages(); });
  }

 private:
  using Before = ChainPlanner::Before;

  struct SnapshotRequest {
    RunId base;
    bool is_served = false;
    client_api::MaybeFailure failure{};
    backup::Snapshot snapshot{};
    RunId segment{};
  };

  env::MonotonicTime save_base_if_due();
  /// Forgets the unfinished base if only a new one will do.
  void review_unfinished(const Record& record);
  void give_up_divided_base();
  Status save_base(SnapshotRequest& request);
  client_api::MaybeFailure request_snapshot(SnapshotRequest& request);

  env::MonotonicTime check_if_due();
  ChainPlanner::Check sample();
  Status check();
  /// Ok if the catalog can restore `tip`.
  Status judge(const Catalog& catalog, const Point& tip);
  void take_verdict(const Catalog& catalog, const Before& before);
  void report_contents(const Catalog& catalog, const Before& before, uint64_t now_ms);
  void apply_retention(const Catalog& catalog, const Before& before);
  Status prepare_removal();
  void wake_due_check() MR_REQUIRES(mutex_);

  Workplace& place_;
  env::Clock& clock_;
  backup::SnapshotHolder& snapshots_;
  std::optional<UnfinishedBase> unfinished_;  ///< Used on the thread for bases.
  // -- Used on the thread for checks.
  Retention retention_;
  std::function<void()> before_removal_;  ///< Null once it has run in a round of retention.
  Sampler sampler_;

  Mutex mutex_;
  Condition changed_;
  bool stops_ MR_GUARDED_BY(mutex_) = false;
  /// True while this agent completes a base that an earlier agent has begun.
  bool continues_base_ MR_GUARDED_BY(mutex_) = false;
  ChainPlanner planner_ MR_GUARDED_BY(mutex_);
  SnapshotRequest* request_ MR_GUARDED_BY(mutex_) = nullptr;

  GroupSaver groups_;
  Scrubber scrubber_;
  Routine bases_;
  Routine checks_;
};

}  // namespace multiraft::agent

#pragma once
// Makes some keys of a cluster that is in use equal to those of a backup. It fences their span,
// plans, makes sure that the present keys can be restored, asks, and applies exactly that plan.
//
// All that a later run needs after a crash is in the fence. While its phase is `writes`, no key has
// changed. In the phase `all`, its note names the rollbacks that may continue: this one, and the
// one that undoes it. Either one plans again, and leads from any mixture to its own exact state.

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "backup/agent/fence_client.h"
#include "backup/agent/point_source.h"
#include "backup/agent/rollback_plan.h"
#include "backup/agent/undo_point.h"
#include "backup/clients.h"
#include "backup/cluster_clock.h"
#include "backup/progress.h"
#include "base/mutex.h"
#include "client/api/retry.h"

namespace multiraft::agent {

/// Where the keys are that the span had before a rollback.
struct Undo {
  /// What chooses the restore point in the rollback's location. Empty for a copy.
  std::string at{};
  std::string epoch{};  ///< What chooses its history, if the location has several.
  std::string copy{};   ///< The path or URL of a copy (undo_copy.h).
  uint64_t time_ms = 0;
  bool is_empty = false;  ///< The span had no keys.
};

struct RollbackOptions {
  /// The keys that may be in the target.
  enum class Existing : uint8_t { kAny, kOnlyEqual, kNone };

  RollbackScope scope{};
  Existing existing = Existing::kAny;
  /// Sets no fence. Keys that clients write after the plan stay as they are.
  bool is_live = false;
  bool continues = false;             ///< Only takes over the fence of the same rollback.
  bool allows_empty = false;          ///< The backup may lack all keys of the span.
  bool allows_other_cluster = false;  ///< It may be of another cluster or epoch.
  bool waives_undo = false;
  storage::Storage* undo_to = nullptr;  ///< Gets a copy, and no restore point is awaited.
  bool is_continuous = false;           ///< The location has restore points.
  std::string temporary_directory{};
  backup::Progress progress{};

  // -- For the fence's note: the command that runs this rollback, and the one that undoes it. The
  // note adds --continue to both.
  std::string command{};
  std::function<std::string(const Undo&)> undo_command{};
};

struct RollbackSummary {
  RollbackCounts counts{};  ///< Of the plan.
  /// Nothing if it was waived, if no key is removed and no restore point has come, or if the
  /// rollback continues one that had begun to write.
  std::optional<Undo> undo{};
  uint64_t raced = 0;  ///< Of a live rollback: the keys that still differ afterwards.
};

/// Blocks; one thread, except for abandon() and state(). Its memory does not depend on the number
/// of keys. Call either preview() or run(), once.
class Rollback {
 public:
  /// A rollback only moves forward in this list.
  enum class State : uint8_t {
    kChecking,  ///< It reads the backup, and has not touched the cluster.
    kFencing,   ///< A fence may exist from here on.
    kPlanning,  ///< It also secures the undo.
    kAsking,
    kClosingReads,
    kApplying,  ///< It stays here after a failure, and so does the fence.
    kLifting,   ///< All writes are done.
    kDone,
    kAbandoned,  ///< It has changed no key.
  };
  using OnWrite = std::function<void(Difference, std::string_view key)>;
  /// Returns true if the plan may be applied. The span is fenced meanwhile.
  using Confirm = std::function<bool(const RollbackSummary&)>;

  /// The references outlive it. `source` is in `location`.
  Rollback(backup::Clients& clients, storage::Storage& location, PointSource& source,
           RollbackOptions options);

  /// Makes the checks of run(), and compares the keys. It fences and changes nothing.
  Result<RollbackCounts> preview(const OnWrite& on_write);
  /// kCancelled if the plan is not confirmed. After an error, it has called abandon(), and the
  /// message says what is left to do.
  Result<RollbackSummary> run(const Confirm& confirm);

  /// For any thread. Stops the rollback and lifts its fence, unless keys may be half changed.
  /// Returns sentences for the operator about the state of the keys.
  std::string abandon();
  State state() const;
  /// True if it has continued a rollback that had begun to write, or has begun to write itself.
  bool may_have_written() const;

 private:
  Status enter(State next);
  Status check(bool needs_fences);
  Status check_history(const FenceList& list);
  Status find_unfinished(const FenceList& list);
  Status check_existing_keys(const RollbackCounts& found) const;
  Result<SpanComparison> compare(WriteSink sink);
  LiveKeys live_keys();
  Status run_steps(const Confirm& confirm, RollbackSummary& summary);
  void follow_location();
  Status set_fence();
  Status take_over();
  Status secure_undo(const SpanComparison& found, std::optional<Undo>& undo);
  Status close_reads(const std::optional<Undo>& undo);
  Status apply(const RollbackPlan& plan, const SpanDigest& before);
  Status lift_own_fence();
  uint64_t own_id() const;

  backup::Clients& clients_;
  env::Environment& env_;
  storage::Storage& location_;
  PointSource& source_;
  const RollbackOptions options_;
  const KeySpan target_;
  const std::unique_ptr<client::Client> plain_client_;
  client_api::RetryingClient client_;
  backup::ClusterClock clock_;
  SavedKeys saved_;
  ClusterId cluster_;
  std::string epoch_;             ///< Empty below cluster version 7.
  bool is_own_location_ = false;  ///< It may get a copy of this cluster's keys.
  std::optional<UndoPointFinder> undo_points_;
  std::optional<Fence> fence_;

  // -- What abandon() needs.
  const std::string holder_;  ///< The beginning of each holder that this run uses.
  mutable Mutex mutex_;
  State state_ MR_GUARDED_BY(mutex_) = State::kChecking;
  bool is_creating_fence_ MR_GUARDED_BY(mutex_) = false;
  /// The note of a fence behind which keys may be half changed; otherwise empty.
  std::string unfinished_note_ MR_GUARDED_BY(mutex_);
  std::string unused_copy_ MR_GUARDED_BY(mutex_);
};

}  // namespace multiraft::agent

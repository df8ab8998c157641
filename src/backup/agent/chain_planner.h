#pragma once
// Decides when an agent saves a base, when it checks its location, and which restore points it may
// claim. The Archiver carries these decisions out.

#include <cstdint>
#include <optional>
#include <vector>

#include "backup/agent/base_pacing.h"
#include "backup/agent/follow_options.h"
#include "backup/agent/layout.h"
#include "backup/agent/record.h"
#include "env/clock.h"

namespace multiraft::agent {

/// Has no I/O, clock or lock. It lasts for one turn. The stream, the bases and the checks report
/// their events in any interleaving, and each of them keeps the order of its own states.
class ChainPlanner {
 public:
  enum class Chain : uint8_t {
    kUnchecked,   ///< It is new, or a base has just ended.
    kRestorable,  ///< Each point is reported. Only a check leads here.
    kBroken,      ///< A base is needed.
  };
  enum class Base : uint8_t {
    kIdle,
    kPreparing,  ///< It has no directory yet.
    kSaving,
  };
  enum class Check : uint8_t {
    kIdle,
    kSampling,  ///< A few directories are being listed.
    kDue,
    kLoading,  ///< The whole catalog is being loaded and judged.
  };

  /// What was known before a catalog was loaded.
  struct Before {
    std::optional<Point> tip;
    uint64_t changes = 0;
    uint64_t requests_served = 0;
  };
  /// The base from which a catalog restores Before::tip.
  struct FoundBase {
    RunId id;
    uint64_t time_ms = 0;
  };
  enum class Verdict : uint8_t {
    kNoNews,  ///< The catalog is outdated, or the chain was known to be broken.
    kIntact,
    kBroken,
    kBaseLost,  ///< The chain leads past newest_base(), which is no longer complete.
  };

  explicit ChainPlanner(const FollowOptions& options);

  Chain chain() const { return chain_; }
  const std::optional<Point>& tip() const { return tip_; }
  bool is_restorable() const { return tip_ && chain_ != Chain::kBroken; }
  /// The newest base that has been complete.
  const RunId& newest_base() const { return newest_base_; }

  // -- The stream.

  /// Returns true if the point extends the period in the cluster's record.
  bool note_point(const Point& point, env::MonotonicTime now);
  void lose_chain(env::MonotonicTime now);

  // -- Bases.

  std::optional<BasePacing::Reason> reason_for_base(const Record& record,
                                                    env::MonotonicTime now) const;
  void begin_base(const Record& record, env::MonotonicTime now);
  /// The base serves the requests in `record`, which was read after begin_base().
  void name_base(const RunId& id, const Record& record, env::MonotonicTime now);
  /// An unfinished base of an earlier turn serves so many requests.
  void adopt_base(uint64_t requests) { requests_named_ = requests; }
  void note_snapshot() { has_lost_chain_since_base_ = false; }
  // -- Either one makes the snapshot of an unfinished base useless.
  bool has_lost_chain_since_base() const { return has_lost_chain_since_base_; }
  bool has_new_request(const Record& record) const {
    return record.wants_base() && record.base_requests > requests_named_;
  }
  void end_base(bool is_saved, env::MonotonicTime now);

  // -- Checks.

  void schedule_check(env::MonotonicTime at) { check_at_ = at; }
  /// True if the next call of next_check() would ask for the whole catalog.
  bool is_check_due(env::MonotonicTime now) const { return now >= check_at_; }
  env::MonotonicTime next_check_at() const;
  /// These two return the new state, which says what to do.
  Check next_check(const Record& record, env::MonotonicTime now);
  Check end_sample(bool has_changed, env::MonotonicTime now);
  Before begin_check(env::MonotonicTime next_at);
  /// False if `verify` has reported damage after this base began.
  bool trusts(const RunId& base) const { return base >= first_trusted_; }
  /// `found` is nothing if the catalog cannot restore the tip. `now_ms` is the cluster's time.
  Verdict take_verdict(const Before& before, const std::optional<FoundBase>& found,
                       env::MonotonicTime now, uint64_t now_ms);
  void end_check(bool has_succeeded, env::MonotonicTime now);

  /// Leaves those of a catalog's intact `points` that the record may claim, and returns the period.
  RestorablePeriod claim(std::vector<Point>& points, const Before& before, const Record& record,
                         uint64_t keep_ms, uint64_t now_ms) const;

 private:
  bool may_follow_a_gap(const Point& point) const;

  const uint64_t every_ms_;
  const int64_t base_every_ns_;
  const int64_t sample_every_ns_;

  Chain chain_ = Chain::kUnchecked;
  /// Counts the chains that were lost and the bases that were saved, which outdate a check.
  uint64_t changes_ = 0;
  std::optional<Point> tip_;
  uint64_t newest_ms_ = 0;  ///< Of the chain's last change file.

  Base base_ = Base::kIdle;
  RunId saving_;
  env::MonotonicTime base_began_;
  RunId newest_base_;
  bool is_base_lost_ = false;
  std::optional<env::MonotonicTime> base_due_at_;
  bool has_lost_chain_since_base_ = false;
  uint64_t requests_attempted_ = 0;
  uint64_t requests_named_ = 0;  ///< At the last name_base().
  uint64_t requests_served_ = 0;
  /// `verify` has reported damage before this base, and may have been unable to mark the file.
  RunId first_trusted_;

  Check check_ = Check::kIdle;
  env::MonotonicTime check_at_;
  env::MonotonicTime sample_at_;
  uint64_t verified_ms_ = 0;  ///< Each `verify` is followed by a check.
};

}  // namespace multiraft::agent

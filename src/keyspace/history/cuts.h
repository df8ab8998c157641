#pragma once
// Finds a position that was the state of a span at one instant (README.md). One per router.

#include <cstdint>
#include <deque>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <tuple>
#include <utility>
#include <vector>

#include "base/counter.h"
#include "keyspace/history/checkpoint_ages.h"
#include "keyspace/history/checkpoint_stalls.h"
#include "keyspace/history/cut_pace.h"
#include "keyspace/range_caller.h"
#include "keyspace/watch/watches.h"

namespace multiraft::keyspace {

struct Cut {
  WatchPosition position;
  kv::WallTime time;
};

/// A span, and what earlier attempts at a cut of it have learned.
struct CutPlan {
  std::string start;
  std::string end;  ///< Empty: the end of the keyspace.
  bool is_checkpoint = false;
  bool is_backup = false;      ///< It uses the share of backups.
  bool may_hold_long = false;  ///< For an administrator. A backup always may.
  int failures = 0;            ///< Since the last success.
  /// Called just before the last round of an attempt. The position will include everything that
  /// any replica has applied until then. May be null.
  Task on_last_round = nullptr;
  /// The last attempt has failed because a range has a leader that this node cannot reach.
  bool needs_other_node = false;
  std::string cause{};  ///< Of the last failure. It completes "... because".
  /// When the first attempt since the last success was requested.
  std::optional<env::MonotonicTime> waiting_since{};
  // -- Since the last success. They keep the trouble of one span from spreading to others.
  int setbacks = 0;           ///< Failures other than a used-up share.
  bool avoids_wider = false;  ///< An attempt that it shared has failed, and had further ranges.
};

class Cuts {
 public:
  explicit Cuts(RangeCaller& the_ranges) : ranges(the_ranges) {}

  /// Makes one attempt, and updates the plan. The cut includes every write that was acknowledged
  /// before the call. kUnavailable: another attempt may succeed. kOverloaded with
  /// service::kTooManyHolds.
  ///
  /// A tenant has only a few attempts in progress. Its other calls wait, and those for the same
  /// span share an attempt. So do its checkpoints of other spans within the same ranges. Its
  /// snapshots, checkpoints and backups do not wait for each other.
  void attempt(const Caller& caller, std::shared_ptr<CutPlan> plan, Router::Done<Cut> done);
  /// Reports an error if a range of the span has a leader that this node cannot reach, so that only
  /// other nodes can make cuts. A range without any leader is no error. While all replicas are
  /// reachable, it sends nothing and calls `done` at once.
  void check_reach(const CutPlan& plan, Callback<void(std::optional<service::Error>)> done);

  RangeCaller& ranges;
  Counter successes;
  Counter failures;
  CutPace pace;
  CheckpointStalls stalls;
  CheckpointAges ages;

 private:
  struct Waiter {
    std::shared_ptr<CutPlan> plan;
    Router::Done<Cut> done;
    std::shared_ptr<const auth::User> user;  ///< Null: it may read all keys.
    bool has_fewer_ranges = false;           ///< Than the attempt that it shares.
  };
  using Span = std::pair<std::string, std::string>;
  /// A tenant, CutPlan::is_checkpoint and CutPlan::is_backup.
  using Lane = std::tuple<std::string, bool, bool>;
  struct Demand {
    std::vector<Waiter> waiters;  ///< They get the next attempt.
    bool is_running = false;
  };
  struct Queue {
    std::map<Span, Demand> spans;  ///< A span is listed while its attempt runs or waits.
    std::deque<Span> waiting;      ///< It may still list a span that has shared another attempt.
    size_t running = 0;
    bool is_gathering = false;  ///< A timer will start the attempts that wait.
  };
  /// Those who get the result of one attempt.
  struct Party {
    Span keys;  ///< It covers all of `spans`.
    std::vector<Span> spans = {};
    std::vector<Waiter> waiters = {};

    void take(const Span& span, Demand& demand, bool has_fewer_ranges);
  };

  void start_waiting(const Lane& lane);
  void add_neighbors(Queue& queue, Party& party) const;
  void start(const Lane& lane, std::shared_ptr<Party> party);
  void note_outcome(const std::string& tenant, const CutPlan& plan, const Routed<Cut>& reply);
  void finish(const Lane& lane, const std::vector<Span>& spans);

  std::map<Lane, Queue> queues_;
};

}  // namespace multiraft::keyspace

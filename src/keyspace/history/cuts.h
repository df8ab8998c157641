#pragma once
// Finds a position that was the state of a span at one instant (README.md). One per router.

#include <cstdint>
#include <deque>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <tuple>
#include <vector>

#include "base/counter.h"
#include "keyspace/range_caller.h"
#include "keyspace/watch/watches.h"

namespace multiraft::keyspace {

inline constexpr int64_t kFirstHoldNs = 20 * env::kMillisecond;
inline constexpr int64_t kUserHoldNsMax = 320 * env::kMillisecond;

struct Cut {
  WatchPosition position;
  kv::WallTime time;
};

/// A span, and what earlier attempts at a cut of it have learned.
struct CutPlan {
  std::string start;
  std::string end;  ///< Empty: the end of the keyspace.
  bool is_checkpoint = false;
  int64_t hold_ns_max = kUserHoldNsMax;
  int failures = 0;  ///< Since the last success.
  /// Called just before the last round of an attempt. The position will include everything that
  /// any replica has applied until then. May be null.
  Task on_last_round = nullptr;
  /// The last attempt has failed because a range has a leader that this node cannot reach.
  bool needs_other_node = false;
};

class Cuts {
 public:
  explicit Cuts(RangeCaller& the_ranges) : ranges(the_ranges) {}

  /// Makes one attempt, and updates the plan. The cut includes every write that was acknowledged
  /// before the call. kUnavailable: another attempt may succeed. kOverloaded with
  /// service::kTooManyHolds.
  ///
  /// A tenant has only a few attempts in progress. Its other calls wait, and those for the same
  /// span share an attempt.
  void attempt(const Caller& caller, std::shared_ptr<CutPlan> plan, Router::Done<Cut> done);
  /// Reports an error if a range of the span has a leader that this node cannot reach, so that only
  /// other nodes can make cuts. A range without any leader is no error. While all replicas are
  /// reachable, it sends nothing and calls `done` at once.
  void check_reach(const CutPlan& plan, Callback<void(std::optional<service::Error>)> done);

  RangeCaller& ranges;
  Counter successes;
  Counter failures;
  /// The limit for the first hold of a cut. It follows the time that recent cuts have needed, so
  /// that distant nodes do not fail the same short attempts every time.
  int64_t first_hold_ns = kFirstHoldNs;

 private:
  struct Waiter {
    std::shared_ptr<CutPlan> plan;
    Router::Done<Cut> done;
  };
  /// The start and end of a span, and CutPlan::is_checkpoint.
  using Kind = std::tuple<std::string, std::string, bool>;
  struct Queue {
    /// A span is listed while its attempt runs or waits. These waiters get its next one.
    std::map<Kind, std::vector<Waiter>> spans;
    std::deque<Kind> waiting;
    size_t running = 0;
  };

  void start_waiting(const std::string& tenant);
  void finish(const std::string& tenant, const Kind& kind);

  std::map<std::string, Queue> queues_;  ///< By tenant.
};

}  // namespace multiraft::keyspace

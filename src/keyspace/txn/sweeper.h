#pragma once
// Ends the transactions whose coordinators are gone, and lifts the fences of earlier releases. It
// also marks the transactions that cannot be ended as stuck, so that nobody waits for their locks.

#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "base/lifetime.h"
#include "keyspace/range_caller.h"
#include "kv/txn/txn_table.h"

namespace multiraft::keyspace {

/// One per node, on the thread of one router. It acts for the ranges that this node leads, and
/// later for those that it follows. It never decides a transaction itself, but asks the home range
/// to abort it. Suspecting a coordinator that is alive is therefore safe, and only costs that
/// coordinator an attempt.
class Sweeper {
 public:
  static constexpr int64_t kLookNs = 250 * env::kMillisecond;
  /// From this age on it asks the coordinator whether it still works on the transaction. Like
  /// the next age, it grows with the distance between the nodes.
  static constexpr int64_t kSuspectNs = 500 * env::kMillisecond;
  /// From this age on followers act too. If the leaders of two ranges lose their link, both keep
  /// their majorities, and only a follower may still reach both.
  static constexpr int64_t kFollowerNs = 2 * env::kSecond;
  /// From this age on it does not ask.
  static constexpr int64_t kOverdueNs = 60 * env::kSecond;
  static constexpr int64_t kFenceNs = 2 * env::kSecond;
  /// The longest pause between two examinations of a transaction. It grows with the age.
  static constexpr int64_t kPauseMaxNs = env::kSecond;
  static constexpr size_t kAtOnce = 256;

  /// Begins to work at once.
  explicit Sweeper(RangeCaller& ranges);
  void stop() { lifetime_.end(); }

 private:
  /// A transaction in one range. For a fence: the first key of its range, and its revision.
  using Name = std::pair<GroupId, kv::TxnId>;
  struct Seen {
    env::MonotonicTime since;
    env::MonotonicTime next_examination{};
    bool is_present = true;
    bool is_fence = false;
    bool has_failed_abort = false;  ///< Its home has not responded to the last abort.
    kv::Coordinator coordinator{};
    std::vector<kv::TxnPart> locks{};
  };

  void look();
  Seen& note(GroupId range, const kv::TxnId& id);
  void note_rows(GroupId range, const kv::TxnRows& rows);
  int64_t suspect_ns() const;
  void mark_stuck(const std::vector<std::shared_ptr<kv::TxnTable>>& tables);
  void note_abort(const Name& name, bool has_failed);
  void examine_due();
  void examine(const Name& name, const Seen& seen);
  void sweep(const Name& name, Seen seen, bool is_leader, Task done);

  RangeCaller& ranges_;
  std::map<Name, Seen> seen_;
  std::set<Name> under_way_;
  /// Those that it sweeps as a follower. They get at most half of kAtOnce, so that a home without a
  /// majority does not delay the ranges that this node leads.
  size_t as_follower_ = 0;
  /// The last one that examine_due() has passed. Continuing after it gives each transaction its
  /// turn, however many others are waiting.
  std::optional<Name> cursor_;
  size_t left_to_pass_ = 0;  ///< Until the next look().
  bool is_examining_ = false;
  Lifetime lifetime_;
};

}  // namespace multiraft::keyspace

#pragma once
// Slows the writes that this node receives down to the rate that their groups' disks sustain.

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <utility>
#include <vector>

#include "admission/meter.h"
#include "admission/pace_notice.h"
#include "base/mutex.h"
#include "env/clock.h"
#include "multiraft/types.h"

namespace multiraft::admission {

/// A **flow** is either the small or the large writes that one tenant sends through this node to
/// the groups of one slow node. Each flow may use the rate in that node's notice, so a flow that
/// needs less never waits. One per node. Thread-safe.
class WritePacer {
 public:
  /// The nodes whose notices apply to a group.
  using Members = std::function<std::vector<NodeId>(GroupId)>;

  /// A node that has died or is partitioned must not slow the others down for long.
  static constexpr int64_t kNoticeLifetimeNs = 3 * env::kSecond;
  /// A flow may be this far ahead of its rate. It covers the time between two ticks of the windows.
  static constexpr int64_t kBurstNs = 100 * env::kMillisecond;
  /// A write takes at most this much of its flow's time, so that two in flight are never refused.
  static constexpr int64_t kWriteNsMax = env::kSecond;
  /// A few keys with values of a few KiB.
  static constexpr Cost kSmallCostMax = 8 * kRowCost;
  /// What the engine stores for a command besides its keys and values.
  static constexpr size_t kWriteOverheadBytes = 128;

  struct Write {
    uint64_t tenant = 0;
    GroupId group;
    size_t bytes = 0;
    Cost cost = 0;
  };

  WritePacer(const env::Clock& clock, Members members)
      : clock_(clock), members_(std::move(members)) {}

  /// False while no node is slow. It takes no lock.
  bool is_active() const { return is_active_.load(std::memory_order_relaxed); }
  /// Takes the next turn of the write's flows, and returns the time until then. If that would be
  /// more than `wait_ns_max`, it takes nothing and returns nullopt.
  std::optional<int64_t> reserve(const Write& write, int64_t wait_ns_max);
  /// Gives back the turn of a write that will not be proposed.
  void cancel(const Write& write);

  /// Replaces the last notice of the node. Returns how many flows to it are using their rate now.
  uint64_t on_notice(NodeId node, const PaceNotice& notice);
  /// Forgets old notices. Call it several times per second.
  void expire();
  /// The number of nodes that limit writes, including this one.
  size_t slow_nodes() const;

 private:
  using Flow = std::pair<uint64_t, bool>;  ///< The tenant, and whether its writes are small.
  struct SlowNode {
    PaceNotice notice;
    env::MonotonicTime expires;
    /// When each flow will have paid for the writes that it has reserved.
    std::map<Flow, env::MonotonicTime> paid_at;
  };
  struct Debt {
    env::MonotonicTime* paid_at;
    int64_t write_ns;
  };
  std::vector<Debt> debts_of(const Write& write, const std::vector<NodeId>& members)
      MR_REQUIRES(mutex_);

  const env::Clock& clock_;
  const Members members_;
  std::atomic<bool> is_active_{false};
  mutable Mutex mutex_;
  std::map<NodeId, SlowNode> slow_nodes_ MR_GUARDED_BY(mutex_);
};

}  // namespace multiraft::admission

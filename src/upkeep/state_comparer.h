#pragma once
// Finds replicas whose state differs from that of the other members, and has the registry replace
// them.

#include <absl/container/flat_hash_map.h>

#include <atomic>
#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "base/lifetime.h"
#include "env/clock.h"
#include "host/node_host.h"
#include "kv/kv_engine.h"
#include "kv/state_hash.h"
#include "multiraft/types.h"
#include "registry/view.h"
#include "upkeep/doubted_groups.h"

namespace multiraft::upkeep {

struct Verdict;

struct StateComparerOptions {
  NodeId node;
  /// The time between two comparisons of a group.
  int64_t interval_ns = 24 * 3'600 * env::kSecond;
  uint64_t bytes_per_second = 16 * limits::kMiB;  ///< Read limit for hashes on this node.
  /// Reports group, index and the members that differ. Called on a thread of the host.
  std::function<void(const std::string&)> on_difference;
  /// The node's newest registry; called between start() and stop(). Without it differences are only
  /// reported.
  std::function<std::shared_ptr<const registry::RegistryView>()> registry;
};

/// One per node. The engine gets it as its CheckpointSink before the host exists, and it must
/// outlive both. It works from start() to stop() and ignores checkpoints at other times.
class StateComparer final : public kv::CheckpointSink {
 public:
  explicit StateComparer(StateComparerOptions options);

  /// Both must outlive stop().
  void start(host::NodeHost& host, const env::Clock& clock);
  /// Call it before the host stops, and not on one of the host's threads. Idempotent.
  void stop();
  /// How many comparisons found all members equal, and how many did not. Any thread.
  uint64_t equal() const { return equal_; }
  uint64_t different() const { return different_; }

  /// This node's replica has installed a snapshot. Any thread.
  void on_copied(GroupId group);

  void on_checkpoint(GroupId group, LogIndex index, std::unique_ptr<kv::StateHash> state) override;
  void on_report(GroupId group, const kv::StateReport& report) override;

 private:
  /// The hashes of all members of a group for one checkpoint.
  struct Comparison {
    LogIndex checkpoint;
    std::map<NodeId, uint64_t> hashes;
    size_t named = 0;         ///< How many members were reported as different.
    bool is_counted = false;  ///< As different.
    std::optional<env::MonotonicTime> disputed_since = {};
  };

  /// A comparison that this process has begun, so it knows which replicas the reports come from.
  /// Reports only name nodes, and those of earlier replicas are applied again after a restart.
  struct OwnComparison {
    LogIndex checkpoint;
    registry::RecordComparison result;
  };

  struct State {
    GroupId group;
    LogIndex index;
    std::unique_ptr<kv::StateHash> hash;
  };

  /// Any thread. The task is dropped before start() and after stop().
  void post(Task task);

  // -- On the executor.
  void after(int64_t delay_ns, Task task);
  void write(GroupId group, SharedBytes command, Callback<void(host::WriteResult)> done);
  void take(GroupId group, LogIndex index, std::unique_ptr<kv::StateHash> state);
  void note(GroupId group, const kv::StateReport& report);
  void record_copy(GroupId group);
  bool is_enabled() const;
  void look_for_doubts();
  void hand_over_if_wrong();
  void compare_all();
  void propose_next();
  void read_next();
  void read_step();
  void finish(Result<std::optional<uint64_t>> hash);
  void judge_soon(GroupId group);
  void judge_group(GroupId group, const raft::ConfState& conf);
  void report_dispute(GroupId group, Comparison& comparison, const raft::ConfState& conf);
  void record(GroupId group, const Comparison& comparison, const Verdict& verdict);
  /// The members that have reported a state that `verdict` does not reject, if that can be
  /// recorded.
  std::vector<ReplicaId> agreeing(const std::vector<ReplicaId>& members,
                                  const Comparison& comparison, const Verdict& verdict) const;
  void propose_result(SharedBytes command);

  const StateComparerOptions options_;
  host::NodeHost* host_ = nullptr;
  const env::Clock* clock_ = nullptr;
  env::Executor* executor_ = nullptr;
  std::atomic<bool> running_{false};
  std::atomic<uint64_t> equal_{0};
  std::atomic<uint64_t> different_{0};
  Lifetime lifetime_;
  DoubtedGroups doubted_;
  std::deque<GroupId> due_;     ///< Still without a checkpoint.
  std::set<GroupId> repeated_;  ///< In this round.
  bool proposing_ = false;
  std::deque<State> waiting_;
  std::optional<State> reading_;  ///< The pool has its hash during a step.
  absl::flat_hash_map<GroupId, Comparison> comparisons_;
  absl::flat_hash_map<GroupId, OwnComparison> own_;
  std::set<GroupId> disputes_;  ///< Not reported yet, because a member may soon decide them.
  std::vector<SharedBytes> unrecorded_;  ///< Results that group 0 could not take.
  /// Copies that the registry does not know yet. They report no hash, which would count as a vote.
  std::set<GroupId> new_copies_;
  std::vector<GroupId> unrecorded_copies_;
};

}  // namespace multiraft::upkeep

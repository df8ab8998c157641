#pragma once
// Deletes keys that have expired.

#include <absl/container/flat_hash_set.h>

#include <deque>
#include <optional>
#include <vector>

#include "base/lifetime.h"
#include "env/clock.h"
#include "env/executor.h"
#include "host/node_host.h"
#include "kv/kv_engine.h"
#include "multiraft/types.h"

namespace multiraft::upkeep {

/// One per node. Checks all groups of the engine with expired keys, and proposes the deletions in
/// those that this node leads. Works on one executor of the host and reads on the pool.
class ExpirySweeper {
 public:
  static constexpr int64_t kIntervalNs = 500 * env::kMillisecond;

  /// All must outlive this object. Starts to work at once.
  ExpirySweeper(NodeId node, host::NodeHost& host, kv::KvEngine& engine, const env::Clock& clock);
  /// Destroy it before the host stops, and not on one of the host's threads.
  ~ExpirySweeper();
  ExpirySweeper(const ExpirySweeper&) = delete;
  ExpirySweeper& operator=(const ExpirySweeper&) = delete;

 private:
  void look();
  void sweep_next();
  void remove(GroupId group, const std::vector<kv::ExpiredKey>& keys);
  void done(GroupId group);

  const NodeId node_;
  host::NodeHost& host_;
  kv::KvEngine& engine_;
  const env::Clock& clock_;
  env::Executor& executor_;
  std::deque<GroupId> waiting_;
  absl::flat_hash_set<GroupId> under_way_;
  std::optional<Lifetime> lifetime_{std::in_place};  ///< Destroyed on the executor.
};

}  // namespace multiraft::upkeep

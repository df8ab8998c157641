#pragma once
// Deletes keys that have expired.

#include <absl/container/flat_hash_set.h>

#include <deque>
#include <functional>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <utility>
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

  /// Locked keys of one group, and of all groups, that wait for their turn at the same time.
  static constexpr size_t kQueuedPerGroupMax = 1'024;
  static constexpr size_t kQueuedMax = 4'096;

  /// Proposes a command once no transaction locks its keys, or gives up after a while. It is called
  /// on the first executor of the host, and calls back there.
  using WriteInTurn = std::function<void(GroupId, SharedBytes, Task done)>;
  /// The expired keys of a group, each list in the order of their times.
  struct Due {
    std::vector<kv::ExpiredKey> free;
    std::vector<kv::ExpiredKey> locked;
    bool has_more = false;  ///< `free` has only as many keys as one entry deletes.
  };

  /// All must outlive this object. Starts to work at once.
  ExpirySweeper(NodeId node, host::NodeHost& host, kv::KvEngine& engine, const env::Clock& clock,
                WriteInTurn write_in_turn);
  /// Destroy it before the host stops, and not on one of the host's threads.
  ~ExpirySweeper();
  ExpirySweeper(const ExpirySweeper&) = delete;
  ExpirySweeper& operator=(const ExpirySweeper&) = delete;

 private:
  void look();
  void sweep_next();
  void remove(GroupId group, const std::vector<kv::ExpiredKey>& keys, bool more);
  void queue(GroupId group, const std::vector<kv::ExpiredKey>& locked);
  void done(GroupId group);

  const NodeId node_;
  host::NodeHost& host_;
  kv::KvEngine& engine_;
  const env::Clock& clock_;
  env::Executor& executor_;
  const WriteInTurn write_in_turn_;
  struct Queued {
    std::set<std::string> keys;
    /// The last one that was queued. The next ones follow it, so keys whose locks are stuck cannot
    /// take all places every time.
    std::pair<kv::WallTime, std::string> cursor;
  };
  std::map<GroupId, Queued> queued_;
  size_t queued_keys_ = 0;
  std::deque<GroupId> waiting_;
  absl::flat_hash_set<GroupId> under_way_;
  std::optional<Lifetime> lifetime_{std::in_place};  ///< Destroyed on the executor.
};

}  // namespace multiraft::upkeep

#pragma once
// Deletes keys that have expired.

#include <absl/container/flat_hash_map.h>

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

/// One per node. Wakes up when the engine's next key expires, checks the groups with expired keys,
/// and proposes the deletions in those that this node leads. Works on one executor of the host and
/// reads on the pool.
class ExpirySweeper {
 public:
  /// The longest time between two looks. It is below the shortest time to live, so the sweeper
  /// learns of a key before that expires.
  static constexpr int64_t kIntervalNs = 500 * env::kMillisecond;
  /// The shortest time between two looks, so that keys which expire together share an entry.
  static constexpr int64_t kPaceNs = 20 * env::kMillisecond;

  /// Locked keys of one group, and of all groups, that wait for their turn at the same time.
  static constexpr size_t kQueuedPerGroupMax = 1'024;
  static constexpr size_t kQueuedMax = 4'096;

  /// Proposes a command once no transaction locks its keys, or gives up after a while. It is called
  /// on the first executor of the host, and calls back there.
  using WriteInTurn = std::function<void(GroupId, SharedBytes, Task done)>;
  /// Called on that executor when the write fence with this id keeps keys from expiring.
  using OnFence = std::function<void(GroupId, uint64_t)>;
  /// The expired keys of a group, each list in the order of their times.
  struct Due {
    std::vector<kv::ExpiredKey> free;
    std::vector<kv::ExpiredKey> locked;
    bool has_more = false;  ///< `free` has only as many keys as one entry deletes.
    bool is_led = false;    ///< This node leads the group, and has read its keys.
    uint64_t fence = 0;     ///< The id of a write fence that holds further expired keys.
  };

  /// All must outlive this object. Starts to work at once.
  ExpirySweeper(NodeId node, host::NodeHost& host, kv::KvEngine& engine, const env::Clock& clock,
                WriteInTurn write_in_turn, OnFence on_fence = nullptr);
  /// Destroy it before the host stops, and not on one of the host's threads.
  ~ExpirySweeper();
  ExpirySweeper(const ExpirySweeper&) = delete;
  ExpirySweeper& operator=(const ExpirySweeper&) = delete;

 private:
  void look();
  /// Makes the next look come at `when`, as far as the pace allows, unless one comes earlier.
  void look_by(env::MonotonicTime when);
  void look_at_next_expiry(kv::WallTime after);
  void sweep_next();
  void remove(GroupId group, const Due& due);
  void queue(GroupId group, const std::vector<kv::ExpiredKey>& locked);
  /// The group is not visited again for `rest_ns`.
  void done(GroupId group, int64_t rest_ns);

  const NodeId node_;
  host::NodeHost& host_;
  kv::KvEngine& engine_;
  const env::Clock& clock_;
  env::Executor& executor_;
  const WriteInTurn write_in_turn_;
  const OnFence on_fence_;
  struct Queued {
    std::set<std::string> keys;
    /// The last one that was queued. The next ones follow it, so keys whose locks are stuck cannot
    /// take all places every time.
    std::pair<kv::WallTime, std::string> cursor;
  };
  std::map<GroupId, Queued> queued_;
  size_t queued_keys_ = 0;
  std::deque<GroupId> waiting_;
  /// The groups that wait or are being visited, each with the time at which it was found due.
  absl::flat_hash_map<GroupId, kv::WallTime> visits_;
  size_t under_way_ = 0;
  absl::flat_hash_map<GroupId, env::MonotonicTime> resting_until_;
  env::MonotonicTime looked_at_;
  env::MonotonicTime next_look_;
  env::TimerId timer_ = 0;
  std::optional<Lifetime> lifetime_{std::in_place};  ///< Destroyed on the executor.
};

}  // namespace multiraft::upkeep

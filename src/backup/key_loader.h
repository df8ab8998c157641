#pragma once
// Sends the rows of a backup to the leaders of their groups, in pieces that each become one log
// entry.

#include <atomic>
#include <map>
#include <span>
#include <string>
#include <utility>
#include <vector>

#include "backup/answers.h"
#include "backup/node_clients.h"
#include "kv/command.h"
#include "registry/restore.h"

namespace multiraft::backup {

/// For one step of a restore: long enough for an election, a move or a slow disk.
inline constexpr int64_t kPatienceNs = 300 * env::kSecond;

/// Group 0 stands for the sharded keyspace, whose ranges may split and merge meanwhile. Blocks, and
/// retries temporary failures. Several threads may call it at once.
class KeyLoader {
 public:
  /// The references outlive it.
  KeyLoader(const Clients& clients, NodeClients& nodes) : clients_(clients), nodes_(nodes) {}

  /// Sends `marks`, which has no rows and so only sets the floor and the marks of a restore.
  Status raise_group(GroupId group, const kv::Load& marks);
  /// The same for every range that has any of these keys.
  Status raise_ranges(const registry::RestoreSpan& keys, const kv::Load& marks);
  /// The keys of the rows ascend.
  Status send(GroupId group, const kv::Load& piece);

  /// If a group has refused a piece as too late since the last call: a revision that is above its
  /// fence. Otherwise 0.
  kv::Revision take_fence() { return kv::Revision(fence_.exchange(0)); }

 private:
  /// Sends the first rows, as far as they belong to one group, and returns their number.
  Result<size_t> send_first(GroupId group, const kv::Load& piece,
                            std::span<const kv::LoadedRow> rows);
  /// False if the group is not, or not yet, the one to ask.
  Result<bool> post(GroupId group, const kv::Load& piece);
  Result<client::Response> call(GroupId group, client::Request request);
  /// Asks the cluster, and remembers the response.
  Result<RangeAnswer> look_up(std::string_view key);
  /// Like look_up(), unless it remembers the range.
  Result<RangeAnswer> range_of(std::string_view key);

  const Clients& clients_;
  NodeClients& nodes_;
  std::atomic<uint64_t> fence_{0};
  std::atomic<bool> asks_for_forwarding_{false};
  Mutex mutex_;
  std::map<std::string, RangeAnswer, std::less<>> ranges_ MR_GUARDED_BY(mutex_);  ///< By `start`.
  std::map<GroupId, NodeId> leaders_ MR_GUARDED_BY(mutex_);
};

}  // namespace multiraft::backup

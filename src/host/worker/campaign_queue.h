#pragma once
// Limits how many groups of a worker hold elections at the same time (trap 48).

#include <absl/container/flat_hash_map.h>

#include <cstddef>
#include <cstdint>
#include <deque>
#include <optional>

#include "env/clock.h"
#include "multiraft/types.h"

namespace multiraft::host {

class CampaignQueue {
 public:
  static constexpr size_t kUnderWayMax = 64;
  struct Entry {
    GroupId group;
    ReplicaId replica;
  };

  /// `patience_ns`: after this time an unfinished campaign no longer delays others.
  explicit CampaignQueue(int64_t patience_ns) : patience_ns_(patience_ns) {}

  /// `busy`: clients are waiting for this group, so it goes before groups without waiting clients.
  void add(Entry entry, bool busy) { (busy ? busy_ : quiet_).push_back(entry); }
  /// The next group that may campaign, if any. It counts as campaigning until ended().
  std::optional<Entry> next(env::MonotonicTime now);
  /// The group has a leader or gave up. No effect if it was not campaigning.
  void ended(GroupId group) { under_way_.erase(group.value); }
  bool empty() const { return busy_.empty() && quiet_.empty(); }

 private:
  const int64_t patience_ns_;
  std::deque<Entry> busy_;
  std::deque<Entry> quiet_;
  absl::flat_hash_map<uint64_t, env::MonotonicTime> under_way_;  ///< Start time of each campaign.
};

}  // namespace multiraft::host

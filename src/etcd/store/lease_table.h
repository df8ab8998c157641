#pragma once
// When the leases of one store end, by this node's monotonic clock. Every replica keeps one, so
// that any of them can lead next, and can say how much time is left.

#include <absl/container/btree_set.h>
#include <absl/container/flat_hash_map.h>
#include <absl/container/flat_hash_set.h>

#include <cstdint>
#include <optional>
#include <span>
#include <utility>
#include <vector>

#include "env/clock.h"
#include "etcd/mvcc/types.h"

namespace multiraft::etcd {

class LeaseTable {
 public:
  /// What a new leader waits at most, for holders that could not renew while there was none.
  static constexpr int64_t kGraceSecondsMax = 60;

  /// A grant, a renewal or an end was applied.
  void note(const mvcc::Lease& lease, env::MonotonicTime now);
  /// These two calls enclose a read of all leases from the state. A lease that is passed to note()
  /// in between keeps that newer information.
  void begin_load();
  void finish_load(std::span<const mvcc::Lease> leases, env::MonotonicTime now);
  /// Extends the nearest deadlines. Call this when a new leader has been elected.
  void give_grace(env::MonotonicTime now);

  size_t size() const { return leases_.size(); }
  std::optional<env::MonotonicTime> next_deadline() const;
  std::vector<mvcc::Lease> due(env::MonotonicTime now, size_t count_max) const;
  /// The ids of the leases that end first, in that order.
  std::vector<int64_t> next_to_end(size_t count_max) const;
  /// Whole seconds.
  std::optional<int64_t> seconds_left(int64_t id, env::MonotonicTime now) const;

 private:
  struct Entry {
    mvcc::Lease lease;
    env::MonotonicTime deadline;
  };
  void set(const mvcc::Lease& lease, env::MonotonicTime deadline);
  void erase(int64_t id);

  absl::flat_hash_map<int64_t, Entry> leases_;
  absl::btree_set<std::pair<env::MonotonicTime, int64_t>> deadlines_;
  std::optional<absl::flat_hash_set<int64_t>> noted_while_loading_;
};

}  // namespace multiraft::etcd

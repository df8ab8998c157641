#pragma once
// Counts the bytes of a replica's snapshot on the pool, for its BacklogLimit.

#include <atomic>
#include <cstdint>
#include <memory>

#include "host/worker/replica_table.h"
#include "host/worker/shared_parts.h"

namespace multiraft::host {

/// On the worker's thread. The meters of a node take turns, so that they occupy at most one thread
/// of the pool.
class SnapshotMeter {
 public:
  explicit SnapshotMeter(SharedParts& node) : node_(node) {}

  /// Starts to measure the replica, if it still wants that. Returns false, without effect, while
  /// another measurement is running or has not been delivered.
  bool start(Replica& replica);
  /// Passes the result of a finished measurement to its replica.
  void deliver(const ReplicaTable& replicas);
  /// Ends a running measurement soon, so that the pool can stop.
  void cancel();

 private:
  struct Measurement {
    GroupId group;
    ReplicaId replica;
    uint64_t log_bytes = 0;
    uint64_t snapshot_bytes = 0;  ///< Belongs to the pool until `is_done` is set.
    std::atomic<bool> is_done{false};
    std::atomic<bool> is_cancelled{false};
  };

  SharedParts& node_;
  std::shared_ptr<Measurement> measurement_;
};

}  // namespace multiraft::host

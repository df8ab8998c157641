#pragma once
// Makes the calls of a backup agent on one node of a LargeCluster, and keeps the values that it
// gets.

#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <string>

#include "keyspace/history/snapshots.h"
#include "large_cluster.h"

namespace multiraft::sim {

inline constexpr int64_t kRestorePointNs = 2 * env::kSecond;

class LargeBackup {
 public:
  LargeBackup(LargeCluster& cluster, uint64_t node) : cluster_(cluster), node_(node) {}

  /// Creates the feed, takes the snapshot of a base, and reads the changes after it.
  bool begin();
  /// Call it whenever time has passed.
  void tick();

  int64_t snapshot_ns() const { return snapshot_ns_; }
  /// The longest time without a restore point since the last call.
  int64_t take_longest_gap_ns();
  /// The keys that have changed since the snapshot, at the last restore point.
  const std::map<std::string, std::string>& values() const { return values_; }

 private:
  /// Waits for `start(router, done)`. An error is a violation.
  template <class T, class Start>
  std::optional<T> call(const std::string& what, Start start);
  void read(keyspace::Router& router);
  void acknowledge(keyspace::Router& router);

  LargeCluster& cluster_;
  const uint64_t node_;
  std::unique_ptr<keyspace::ChangeStream> stream_;
  bool is_reading_ = false;
  bool is_acknowledging_ = false;
  int64_t snapshot_ns_ = 0;
  env::MonotonicTime last_point_;
  int64_t longest_gap_ns_ = 0;
  std::map<std::string, std::string> values_;
  std::map<std::string, std::string> later_values_;
};

}  // namespace multiraft::sim

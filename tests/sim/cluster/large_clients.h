#pragma once
// The application and the monitor of a LargeCluster. They use only its upper half of the nodes.

#include <cstdint>
#include <functional>
#include <map>
#include <set>
#include <string>
#include <vector>

#include "base/prng.h"
#include "large_cluster.h"

namespace multiraft::sim {

/// The bytes that fill() writes to each range.
inline constexpr uint64_t kFillBytes = 2'000;

class LargeClients {
 public:
  /// What health may report.
  enum class Health : uint8_t { kAny, kOk, kAvailable };

  LargeClients(LargeCluster& cluster, uint64_t seed, uint64_t ranges)
      : cluster_(cluster), random_(seed ^ 0x1a26e), ranges_(ranges) {}

  /// Creates the boundaries before every `stride`-th of the final ranges.
  bool split_evenly(uint64_t stride);
  bool fill();
  /// Waits until health is ok, all nodes have ranges, and none has moved for a while.
  bool settle();
  /// Also waits until the moves that have begun are over.
  bool pause_placement(bool pauses);
  /// Call it every 10 ms.
  void tick();

  /// The writes go to so many ranges in turn, at most 100 per second. 0 stops them.
  void write_to(uint64_t ranges, uint64_t per_second = 0) {
    written_ranges_ = ranges;
    writes_per_second_ = per_second;
  }
  void split_per_second(double splits) { splits_per_second_ = splits; }
  void expect(Health health) { expected_ = health; }

  bool has_open_writes() const { return !open_keys_.empty(); }
  const std::map<std::string, std::string>& values() const { return values_; }
  int64_t longest_write_ns() const { return longest_write_ns_; }
  uint64_t splits() const { return splits_; }
  uint64_t range_count() const { return range_count_; }
  /// Lets a little time pass.
  std::map<NodeId, uint64_t> count_replicas();

 private:
  using Done = std::function<void()>;

  uint64_t any_node();
  void put(const std::string& key, const std::string& value, Done done);
  void split(std::string key, Done done);
  /// Starts `count` calls, a limited number at a time, and waits for them.
  bool run_all(const std::string& what, size_t count,
               const std::function<void(size_t, Done)>& start);
  void write();
  void ask_health();

  LargeCluster& cluster_;
  Prng random_;
  const uint64_t ranges_;
  uint64_t ticks_ = 0;
  uint64_t calls_ = 0;
  uint64_t writes_ = 0;
  uint64_t writes_per_second_ = 0;
  uint64_t written_ranges_ = 0;
  double splits_per_second_ = 0;
  Health expected_ = Health::kAny;
  bool is_healthy_ = false;
  uint64_t range_count_ = 0;
  uint64_t splits_ = 0;
  int64_t longest_write_ns_ = 0;
  std::set<std::string> open_keys_;
  std::map<std::string, std::string> values_;
};

}  // namespace multiraft::sim

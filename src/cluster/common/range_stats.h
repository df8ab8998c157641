#pragma once
// The latest measurements of the ranges that this node leads: size and load. Other nodes ask the
// leader for them.

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "base/footprint.h"
#include "base/mutex.h"
#include "multiraft/types.h"

namespace multiraft::cluster {

struct RangeStats {
  uint64_t size_bytes = 0;  ///< Approximate size of keys and values.
  // Over the last few seconds: all writes, and the reads served by this node.
  uint64_t writes_per_s = 0;
  uint64_t reads_per_s = 0;
  uint64_t bytes_per_s = 0;  ///< Keys and values, read and written.
  /// The range refuses writes that make it grow, because it is filled faster than it can be split.
  bool is_full = false;
  std::vector<std::string> not_split;  ///< Reasons why it is not split now.
  /// Its data is `size_bytes`. Other nodes report it from cluster version 6 on.
  std::optional<Footprint> footprint = {};

  friend bool operator==(const RangeStats&, const RangeStats&) = default;
};

/// One per node. Any thread.
class RangeStatsTable {
 public:
  void put(GroupId range, RangeStats stats) {
    const MutexLock lock(mutex_);
    ranges_.insert_or_assign(range, std::move(stats));
  }
  /// This node no longer leads the range.
  void erase(GroupId range) {
    const MutexLock lock(mutex_);
    ranges_.erase(range);
  }
  /// nullopt if this node does not lead the range, or has not measured it yet.
  std::optional<RangeStats> find(GroupId range) const {
    const MutexLock lock(mutex_);
    const auto it = ranges_.find(range);
    return it == ranges_.end() ? std::nullopt : std::optional<RangeStats>(it->second);
  }
  /// Sorted by id.
  std::vector<std::pair<GroupId, RangeStats>> all() const {
    const MutexLock lock(mutex_);
    return {ranges_.begin(), ranges_.end()};
  }

 private:
  mutable Mutex mutex_;
  std::map<GroupId, RangeStats> ranges_ MR_GUARDED_BY(mutex_);
};

}  // namespace multiraft::cluster

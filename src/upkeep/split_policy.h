#pragma once
// Decides when one range is split, and when it refuses to grow.

#include <cstdint>
#include <optional>
#include <string>

#include "cluster/common/range_stats.h"
#include "env/clock.h"
#include "upkeep/range_load.h"
#include "upkeep/split_border.h"

namespace multiraft::upkeep {

struct SplitLimits {
  uint64_t bytes_max = 0;      ///< Larger ranges are split. 0: none is.
  uint64_t ops_per_s_max = 0;  ///< Busier ranges are split. 0: none is.

  bool is_too_large(uint64_t bytes) const { return bytes_max != 0 && bytes > bytes_max; }
};

struct SplitOrder {
  enum class Reason : uint8_t { kSize, kLoad };
  std::string key;
  Reason reason = Reason::kSize;
};

/// Kept by the leader for one version of the range's borders. It has no clock and does no I/O.
class SplitPolicy {
 public:
  /// A range is full if it has this multiple of its limit, and is not split within kGraceNs.
  static constexpr uint64_t kFullFactor = 4;
  static constexpr int64_t kGraceNs = 3 * env::kSecond;
  /// The pause after a search without a result, or a failed split.
  static constexpr int64_t kRetryNs = 3 * env::kSecond;
  /// While the size stays the same, the pause between searches doubles up to this. They do not end,
  /// because the rule that keeps an entity whole may change.
  static constexpr int64_t kRetryNsMax = 24 * env::kSecond;

  explicit SplitPolicy(SplitLimits limits) : limits_(limits), load_(limits.ops_per_s_max) {}

  void set_bytes_max(uint64_t bytes_max) { limits_.bytes_max = bytes_max; }
  /// Adds the interval that has just ended, and the size at its end.
  void measured(uint64_t size_bytes, Traffic traffic, int64_t duration_ns);
  bool wants_samples() const { return load_.is_busy(); }
  /// If true, the caller passes the result of border_by_size() to set_middle().
  bool wants_middle() const;
  void set_middle(Result<std::string> middle);
  /// If true, start_split() returns a split by size.
  bool has_middle() const { return !middle_.empty() && !splitting_; }

  /// Without an idle worker to take a half, a split for load would only add the cost of a range.
  void set_has_idle_worker(bool has) { has_idle_worker_ = has; }

  /// The split to start now, if any. The caller reports its end with split_ended().
  std::optional<SplitOrder> start_split(const EntityLookup& entity_of);
  void split_ended(const Status& status);

  cluster::RangeStats stats() const;

 private:
  SplitLimits limits_;
  RangeLoad load_;
  uint64_t size_bytes_ = 0;
  std::string middle_;  ///< Found and not used yet.
  bool divisible_ = false;
  bool splitting_ = false;
  bool has_idle_worker_ = true;
  int64_t pause_ns_ = 0;         ///< Time left until the next search.
  int64_t retry_ns_ = kRetryNs;  ///< The pause after the next search without a result.
  int64_t overgrown_ns_ = 0;     ///< For how long it has been divisible and far above its limit.
  // -- Why the latest attempts came to nothing; may be empty.
  std::string size_obstacle_;
  std::string load_obstacle_;
  std::string failure_;
};

}  // namespace multiraft::upkeep

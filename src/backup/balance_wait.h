#pragma once
// Decides how long a restore waits for placement to spread its empty ranges. It has no clock.

#include <cstdint>
#include <string>

#include "backup/answers.h"
#include "env/clock.h"

namespace multiraft::backup {

/// Placement does not report that it has finished, and it is also idle before it has heard from the
/// leaders of new ranges. So an idle placement is only believed at once if the nodes are even.
/// Rules or unequal disks can keep them uneven, and then it has to stay idle for longer.
class BalanceWait {
 public:
  static constexpr int64_t kQuietIfEvenNs = 400 * env::kMillisecond;
  static constexpr int64_t kQuietIfUnmetNs = 3 * env::kSecond;
  static constexpr int64_t kQuietIfUnevenNs = 15 * env::kSecond;
  static constexpr int64_t kStuckAfterNs = 60 * env::kSecond;
  static constexpr int64_t kTotalMaxNs = 1800 * env::kSecond;

  enum class Verdict : uint8_t {
    kWait,
    kSettled,  ///< Placement has done what it can.
    kGivenUp,  ///< Its moves make no progress, or do not end.
  };

  explicit BalanceWait(env::MonotonicTime now) : began_(now), changed_(now) {}

  Verdict observe(const PlacementAnswer& placement, env::MonotonicTime now);
  /// The last observation, as in "the nodes have 0 to 36 replicas".
  std::string describe() const;

 private:
  const env::MonotonicTime began_;
  env::MonotonicTime changed_;
  PlacementAnswer last_;
};

}  // namespace multiraft::backup

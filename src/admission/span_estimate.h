#pragma once
// Predicts the cost of an operation on a span of keys from the operations before it.

#include <algorithm>
#include <cstddef>
#include <cstdint>

#include "admission/meter.h"
#include "env/clock.h"

namespace multiraft::admission {

/// The estimate rises at once and falls gradually. A client can still lower it with small spans and
/// then send large ones, so two rules bound the gain: the estimate has a minimum, and it does not
/// fall below that of an unknown span until expensive operations have been paid for with time.
class SpanEstimate {
 public:
  /// Applies while there are no recent results.
  static constexpr Cost kUnknown = 256 * kRowCost;
  static constexpr Cost kMin = 32 * kRowCost;
  /// This fills a window, and a higher estimate would only take longer to fall.
  static constexpr Cost kMax = 2'048 * kRowCost;

  Cost get(env::MonotonicTime now) const {
    if (now >= expires_) return kUnknown;
    return std::max(learned_, now < cautious_until_ ? kUnknown : kMin);
  }

  /// One write has spent `cost` on this number of spans, which must not be 0.
  void learn(Cost cost, size_t spans, env::MonotonicTime now) {
    const Cost before = now < expires_ ? learned_ : kUnknown;
    learned_ = std::clamp(cost / spans, before / 8 * 7, kMax);
    expires_ = now + kLifetimeNs;
    const Cost excess = cost - std::min(cost, spans * kUnknown);
    const auto added_ns = static_cast<int64_t>(excess * kCautionNsPerCost);
    cautious_until_ = std::min(std::max(cautious_until_, now) + added_ns, now + kCautionNsMax);
  }

 private:
  static constexpr int64_t kLifetimeNs = env::kSecond;
  /// A unit of cost takes about a nanosecond, so the caution lasts 16 times as long as the work.
  static constexpr Cost kCautionNsPerCost = 16;
  static constexpr int64_t kCautionNsMax = 60 * env::kSecond;

  Cost learned_ = kUnknown;
  env::MonotonicTime expires_;
  env::MonotonicTime cautious_until_;
};

}  // namespace multiraft::admission

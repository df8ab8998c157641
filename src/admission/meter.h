#pragma once
// Measures the work that a thread does for one request, and stops it when it is no longer wanted.

#include <absl/functional/function_ref.h>

#include <cstdint>
#include <optional>
#include <utility>

namespace multiraft::admission {

/// Work is counted in rows and bytes and not in time, so that a simulation is repeatable. One unit
/// is the cost of copying a byte, which takes roughly a nanosecond.
using Cost = uint64_t;
/// Finding a row, or stepping over a deleted one.
inline constexpr Cost kRowCost = 1'024;

/// While a meter exists, it receives everything that its thread counts. Meters may be nested; only
/// the innermost one counts. Code that does the work therefore needs no parameter for it, and
/// cannot be called in a way that avoids the meter.
class Meter {
 public:
  /// Gets the cost so far, and returns false to stop the work.
  using MayContinue = absl::FunctionRef<bool(Cost)>;

  /// `may_continue` must outlive the meter. Without it, the work is never stopped.
  explicit Meter(std::optional<MayContinue> may_continue = {})
      : may_continue_(may_continue), outer_(std::exchange(current_, this)) {}
  ~Meter() { current_ = outer_; }
  Meter(const Meter&) = delete;
  Meter& operator=(const Meter&) = delete;

  /// Returns false if the work must stop. Without a meter, it always returns true.
  static bool count(Cost cost) {
    thread_total_ += cost;
    return current_ == nullptr || current_->add(cost);
  }
  /// All that this thread has counted. The difference between two calls measures a piece of work
  /// without hiding it from the current meter.
  static Cost thread_total() { return thread_total_; }

  Cost cost() const { return cost_; }
  bool has_stopped() const { return has_stopped_; }

 private:
  static constexpr Cost kCheckInterval = 256 * kRowCost;

  bool add(Cost cost) {
    cost_ += cost;
    if (may_continue_ && !has_stopped_ && cost_ >= next_check_) {
      next_check_ = cost_ + kCheckInterval;
      has_stopped_ = !(*may_continue_)(cost_);
    }
    return !has_stopped_;
  }

  static inline thread_local Meter* current_ = nullptr;
  static inline thread_local Cost thread_total_ = 0;
  const std::optional<MayContinue> may_continue_;
  Meter* const outer_;
  Cost cost_ = 0;
  Cost next_check_ = kCheckInterval;
  bool has_stopped_ = false;
};

}  // namespace multiraft::admission

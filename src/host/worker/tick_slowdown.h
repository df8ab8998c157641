#pragma once
// Slows down the timers of groups that serve no request, while a worker has more of them awake than
// it can tick. Their heartbeats would otherwise delay the pulses, so that nodes take each other for
// dead, which wakes even more groups. Raft is safe however slowly time passes.

#include <algorithm>
#include <cstddef>
#include <utility>

namespace multiraft::host {

class TickSlowdown {
 public:
  /// The ticks per interval that an overloaded worker still makes, and that any worker may make.
  static constexpr size_t kTicksWhileLate = 2'048;
  static constexpr size_t kTicksMax = 16'384;

  void note_late_tick() { was_late_ = true; }
  /// `awake` counts the replicas that need ticks.
  void begin_interval(size_t awake) {
    const size_t wanted = std::exchange(was_late_, false) ? 2 * factor_ : factor_ - 1;
    factor_ = std::clamp(wanted, 1 + awake / kTicksMax, 1 + awake / kTicksWhileLate);
    ++interval_;
  }
  bool is_active() const { return factor_ > 1; }
  /// The replicas of a slice take turns by their place in it.
  bool has_turn(size_t place) const { return factor_ == 1 || (place + interval_) % factor_ == 0; }

 private:
  size_t factor_ = 1;
  size_t interval_ = 0;
  bool was_late_ = false;
};

}  // namespace multiraft::host

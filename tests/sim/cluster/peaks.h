#pragma once
// A number that changes over time, and that remembers how high it has been since any given time.

#include <cstdint>
#include <vector>

#include "env/clock.h"

namespace multiraft::sim {

class Peaks {
 public:
  /// The number has this value from `now` on. Before the first call, it is 0.
  void set(uint64_t value, env::MonotonicTime now) {
    earlier_.push_back({current_, now});
    current_ = value;
    while (!earlier_.empty() && earlier_.back().value <= value) earlier_.pop_back();
  }
  uint64_t current() const { return current_; }
  uint64_t highest_since(env::MonotonicTime time) const {
    for (const Peak& peak : earlier_) {
      if (peak.until >= time) return peak.value;
    }
    return current_;
  }

 private:
  struct Peak {
    uint64_t value = 0;
    env::MonotonicTime until;
  };

  uint64_t current_ = 0;
  std::vector<Peak> earlier_;  ///< Each is higher than all later values.
};

}  // namespace multiraft::sim

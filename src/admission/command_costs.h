#pragma once
// Carries the metered cost of commands from a state machine to its host.

#include <algorithm>
#include <utility>
#include <vector>

#include "admission/meter.h"
#include "multiraft/types.h"

namespace multiraft::admission {

/// A cost depends on the engine and its files, so it cannot be a part of a command's result, which
/// is the same on all replicas. While an object exists, it receives the reports of its thread.
class CommandCosts {
 public:
  CommandCosts() : outer_(std::exchange(current_, this)) {}
  ~CommandCosts() { current_ = outer_; }
  CommandCosts(const CommandCosts&) = delete;
  CommandCosts& operator=(const CommandCosts&) = delete;

  /// For commands whose cost cannot be known in advance. Call it in the order of the log.
  static void report(LogIndex index, Cost cost) {
    if (current_ != nullptr) current_->costs_.emplace_back(index, cost);
  }
  /// 0 if there was no report.
  Cost of(LogIndex index) const {
    const auto found = std::lower_bound(costs_.begin(), costs_.end(), std::pair(index, Cost{0}));
    return found != costs_.end() && found->first == index ? found->second : 0;
  }

 private:
  static inline thread_local CommandCosts* current_ = nullptr;
  CommandCosts* const outer_;
  std::vector<std::pair<LogIndex, Cost>> costs_;
};

}  // namespace multiraft::admission

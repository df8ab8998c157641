#pragma once
// Limits the log lines about requests, of which many may fail or be refused at the same moment.

#include <cstdint>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "env/env.h"

namespace multiraft::rest {

/// Used on one thread.
class LimitedLog {
 public:
  static constexpr int64_t kWindowNs = 10 * env::kSecond;

  /// `env` must outlive this object.
  LimitedLog(env::Environment& env, uint32_t lines_per_window)
      : env_(env), lines_per_window_(lines_per_window) {}

  /// True if a line may be written now. Otherwise the line is only counted.
  bool admits() {
    if (const env::MonotonicTime now = env_.clock().now(); now >= window_end_) {
      window_end_ = now + kWindowNs;
      lines_ = 0;
    }
    if (++lines_ <= lines_per_window_) return true;
    ++suppressed_;
    return false;
  }
  /// Adds the number of lines that were left out since the last one.
  void add_suppressed(std::vector<env::EventField>& fields) {
    if (suppressed_ > 0) {
      fields.push_back({"suppressed", std::to_string(std::exchange(suppressed_, 0))});
    }
  }
  void warn(std::string_view event, std::vector<env::EventField> fields) {
    add_suppressed(fields);
    env_.event_log().write(env::Severity::kWarn, event, fields);
  }

 private:
  env::Environment& env_;
  const uint32_t lines_per_window_;
  env::MonotonicTime window_end_;
  uint64_t lines_ = 0;  ///< Asked for in this window.
  uint64_t suppressed_ = 0;
};

}  // namespace multiraft::rest

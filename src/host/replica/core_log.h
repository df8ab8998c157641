#pragma once
// Log lines of the Raft cores of all replicas of a worker. They are limited in number: ten thousand
// groups may have something to say at the same time.

#include <algorithm>
#include <cstdint>
#include <string>
#include <string_view>
#include <utility>

#include "env/clock.h"
#include "host/listener.h"
#include "multiraft/types.h"
#include "raft/raft.h"

namespace multiraft::host {

/// A token bucket: each line takes a token, and tokens come back with time.
class LineLimiter {
 public:
  static constexpr int64_t kBurst = 20;
  static constexpr int64_t kLineNs = 200 * env::kMillisecond;

  /// True if a line may be written now. Otherwise it is counted as suppressed.
  bool take(env::MonotonicTime now) {
    const int64_t earned = (now - since_) / kLineNs;
    if (earned > 0) {
      lines_ = std::min(kBurst, lines_ + earned);
      since_ = lines_ == kBurst ? now : since_ + earned * kLineNs;
    }
    if (lines_ == 0) {
      ++suppressed_;
      return false;
    }
    --lines_;
    return true;
  }
  /// Returns and resets the number of suppressed lines.
  uint64_t take_suppressed() { return std::exchange(suppressed_, 0); }

 private:
  int64_t lines_ = kBurst;
  env::MonotonicTime since_;
  uint64_t suppressed_ = 0;
};

/// Passes the lines of all cores of one worker to the listener.
class CoreLog {
 public:
  explicit CoreLog(HostListener& listener) : listener_(listener) {}

  /// Returns true, and counts the line, if one more line may be written now.
  bool takes_line(raft::LogLevel level, env::MonotonicTime now) { return limiter(level).take(now); }
  void write(raft::LogLevel level, const std::string& line) {
    const uint64_t suppressed = limiter(level).take_suppressed();
    listener_.log(level, suppressed == 0 ? line
                                         : line + " (" + std::to_string(suppressed) +
                                               " lines before it were suppressed)");
  }
  /// Writes a warning once, for an operation that is repeated and keeps failing in the same way.
  void warn_once(const std::string& line) {
    if (line == last_warning_) return;
    listener_.log(raft::LogLevel::kWarn, line);
    last_warning_ = line;
  }

 private:
  LineLimiter& limiter(raft::LogLevel level) {
    return level == raft::LogLevel::kInfo ? infos_ : warnings_;
  }

  HostListener& listener_;
  LineLimiter infos_;
  LineLimiter warnings_;  ///< A separate limit, so that elections cannot crowd out warnings.
  std::string last_warning_;
};

/// The logger that a replica passes to its core.
template <class Services>
class CoreLogger final : public raft::Logger {
 public:
  CoreLogger(Services& services, GroupId group) : services_(services), group_(group) {}
  bool enabled(raft::LogLevel level) const override {
    return level >= raft::LogLevel::kInfo && services_.takes_line(level);
  }
  void log(raft::LogLevel level, std::string_view line) override {
    services_.log_line(level, "group " + to_string(group_) + ": " + std::string(line));
  }

 private:
  Services& services_;
  const GroupId group_;
};

}  // namespace multiraft::host

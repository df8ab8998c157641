#pragma once
// Counts failed TLS connections, and logs them at a rate that a stranger cannot raise.

#include <atomic>
#include <cstdint>
#include <map>
#include <string>
#include <string_view>

#include "base/mutex.h"
#include "env/env.h"

namespace multiraft::security {

/// The host part of "HOST:PORT".
inline std::string host_part(std::string_view address) {
  return std::string(address.substr(0, address.rfind(':')));
}

/// Thread-safe.
class RefusalLog {
 public:
  /// `text` is the static text of its lines.
  RefusalLog(env::Environment& env, std::string_view text) : env_(env), text_(text) {}

  /// The same host with the same reason is logged once in ten seconds.
  void report(std::string_view port, const std::string& peer, const std::string& reason);
  uint64_t count() const { return count_.load(std::memory_order_relaxed); }

 private:
  env::Environment& env_;
  const std::string_view text_;
  std::atomic<uint64_t> count_{0};
  Mutex mutex_;
  std::map<std::string, env::MonotonicTime> logged_at_ MR_GUARDED_BY(mutex_);
};

}  // namespace multiraft::security

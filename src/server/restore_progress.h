#pragma once
// Reports the progress of -restore to the log and to systemd.

#include <string>

#include "env/clock.h"
#include "env/posix/process.h"
#include "server/logging.h"

namespace multiraft::server {

/// A restore takes as long as its data needs, so each report extends systemd's timeout for the
/// start. A restore that makes no progress still runs into that timeout. One thread at a time.
class RestoreProgress {
 public:
  /// `clock` outlives it.
  explicit RestoreProgress(const env::Clock& clock) : clock_(clock) {}

  void operator()(const std::string& text) {
    const env::MonotonicTime now = clock_.now();
    if (text.empty() || now < next_) return;
    next_ = now + kIntervalNs;
    log_event(Severity::kInfo, "restore", {{"progress", text}});
    env::notify_service_manager("EXTEND_TIMEOUT_USEC=" + std::to_string(kExtensionUs) +
                                "\nSTATUS=restoring a backup: " + text);
  }

 private:
  static constexpr int64_t kIntervalNs = 10 * env::kSecond;
  /// Longer than the five minutes for which a failed step is retried.
  static constexpr int64_t kExtensionUs = int64_t{900} * 1'000'000;

  const env::Clock& clock_;
  env::MonotonicTime next_{};
};

}  // namespace multiraft::server

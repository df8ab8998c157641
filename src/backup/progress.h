#pragma once
// Tells a person how far a backup or a restore is.

#include <cstdint>
#include <functional>
#include <string>

#include "base/mutex.h"
#include "env/env.h"

namespace multiraft::backup {

/// Is called often, on any thread, but on one at a time. An empty text ends the display.
using Progress = std::function<void(const std::string&)>;

/// Counts the work of several threads, and reports it at most once a second, as in
/// "saving: 3 of 12 ranges, 250 MiB, 80.2 MiB/s". It is silent while nothing moves.
class Meter {
 public:
  /// `env` outlives it. `progress` may be null.
  Meter(env::Environment& env, Progress progress, std::string verb, std::string unit,
        uint64_t total);

  void add_bytes(uint64_t bytes);
  void add_done();
  /// For parts that turn out to be more or fewer.
  void set_remaining(uint64_t parts);
  /// Reports the final numbers.
  void finish();
  /// Shows a text in place of the numbers.
  void say(const std::string& text);

 private:
  void report() MR_REQUIRES(mutex_);

  env::Environment& env_;
  const Progress progress_;
  const std::string verb_;
  const std::string unit_;
  const env::MonotonicTime began_;
  Mutex mutex_;
  env::MonotonicTime due_ MR_GUARDED_BY(mutex_);
  uint64_t total_ MR_GUARDED_BY(mutex_);
  uint64_t done_ MR_GUARDED_BY(mutex_) = 0;
  uint64_t bytes_ MR_GUARDED_BY(mutex_) = 0;
};

}  // namespace multiraft::backup

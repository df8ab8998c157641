#pragma once
// Lets a command give something back to the cluster although the process ends without unwinding.

#include <functional>
#include <memory>

#include "env/env.h"

namespace multiraft::cli {

/// While it exists, SIGHUP, SIGINT and SIGTERM first run `cleanup` on another thread, for at most
/// `seconds_max`, and then end the process as usual. A signal that the caller of the program has
/// ignored stays ignored. Create one at a time.
class ExitCleanup {
 public:
  /// `cleanup` must not call stop_if_exiting(), or wait for a thread that does.
  ExitCleanup(env::Environment& env, std::function<void()> cleanup, unsigned seconds_max = 5);
  /// Does not run `cleanup`.
  ~ExitCleanup();
  ExitCleanup(const ExitCleanup&) = delete;
  ExitCleanup& operator=(const ExitCleanup&) = delete;

 private:
  const std::unique_ptr<env::Executor> thread_;
};

/// For a cleanup that is the regular end of a service: when the cleanup returns, the process exits
/// with this status, and not by the signal.
void set_status_after_cleanup(int status);
/// Runs the current cleanup, if there is one, and exits.
[[noreturn]] void clean_up_and_exit(int status);
/// Never returns once a cleanup has begun, so that the errors which it causes are not reported.
void stop_if_exiting();

}  // namespace multiraft::cli

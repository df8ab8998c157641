#pragma once
// Runs the command of a lock holder, and stops it before the lock can pass to another.
//
// The command runs in the process group of a second process, the guard, which gets the deadline
// after each renewal. So the command is stopped in time even if multiraftctl is killed or frozen.

#include <sys/types.h>

#include <cstdint>
#include <memory>
#include <string>
#include <vector>

#include "multiraft/status.h"

namespace multiraft::cli {

/// Unlike the monotonic clock, this one goes on while the machine is suspended.
int64_t boot_time_ms();

class Guard {
 public:
  /// At `deadline_ms` of boot_time_ms() the command and its children get SIGTERM, and `grace_ms`
  /// later SIGKILL. Fails if the command cannot be started; kNotFound if there is no such program.
  static Result<std::unique_ptr<Guard>> start(const std::vector<std::string>& command,
                                              int64_t deadline_ms, int64_t grace_ms);
  /// Kills what is left of the command's processes.
  ~Guard();

  /// Has no effect once a deadline has passed. Any thread.
  void set_deadline(int64_t deadline_ms) const;
  /// Waits for the command, and passes signals on to it. Returns its status as a shell would.
  int wait() const;

 private:
  Guard(pid_t group, int pipe) : group_(group), pipe_(pipe) {}

  const pid_t group_;  ///< Also the pid of the guard.
  const int pipe_;
  pid_t command_ = 0;
  bool has_terminal_ = false;  ///< The group is in the foreground in our place.
};

}  // namespace multiraft::cli

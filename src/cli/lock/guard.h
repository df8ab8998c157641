#pragma once
// Runs the command of a lock holder, and stops it before the lock can pass to another holder.
//
//     multiraftctl --- guard --- parent --- command --- its descendants
//
// The guard is a second process, which gets the deadline after each renewal. So the command is
// stopped in time even if multiraftctl is killed or frozen. The guard is a child subreaper, so no
// descendant can escape it by changing its process group or session, or by losing its parent. The
// command stays in the caller's process group, where it has the terminal and gets its signals.
//
// The guard has its own session. The idle parent stays in the caller's process group, as `flock`
// does, so that job control also works for a command that creates its own process group.

#include <sys/types.h>

#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "cli/lock/signals.h"
#include "multiraft/status.h"

namespace multiraft::cli {

/// Unlike the monotonic clock, this one goes on while the machine is suspended.
int64_t boot_time_ms();

/// A process creates at most one, and calls wait() exactly once.
class Guard {
 public:
  /// The longest time between SIGTERM and SIGKILL, unless a deadline is the reason.
  static constexpr int64_t kShortGraceMs = 1'000;
  /// How long processes that have got SIGKILL are waited for.
  static constexpr int64_t kKillPatienceMs = 3'000;

  struct Report {
    int start_error = 0;       ///< The errno, if the command could not be started.
    int wait_status = 0;       ///< Of the command, as from waitpid().
    int survivors = 0;         ///< Processes that run on, because we may not signal them.
    int stopped_daemons = 0;   ///< Processes that had detached and outlived all others.
    int awaited = 0;           ///< If not 0, this is no final report: so many outlive the command.
    bool was_stopped = false;  ///< The command did not end on its own.
    bool has_lost_guard = false;   ///< It was stopped because the guard process was killed.
    bool was_interrupted = false;  ///< Our process group has received SIGINT, as from Ctrl-C.
  };

  /// At `deadline_ms` of boot_time_ms() the command and its descendants get SIGTERM, and `grace_ms`
  /// later SIGKILL.
  static Result<std::unique_ptr<Guard>> start(const std::vector<std::string>& command,
                                              int64_t deadline_ms, int64_t grace_ms);
  ~Guard();
  Guard(const Guard&) = delete;
  Guard& operator=(const Guard&) = delete;

  /// Has no effect once a deadline has passed. Any thread.
  void set_deadline(int64_t deadline_ms) const;
  /// Stops the command now, with the short grace period. Any thread.
  void stop() const;
  /// Forwards signals until the command and all its descendants have ended. Descendants that have
  /// left the caller's session are stopped once all others have ended. If others outlive the
  /// command for long, `on_waiting` is called once with their number.
  Report wait(const std::function<void(int)>& on_waiting);

 private:
  Guard() = default;
  void kill_orphans();

  std::unique_ptr<SignalCatcher> signals_;
  /// Children that are not the command's, such as those of a shell that has exec'ed multiraftctl.
  std::vector<pid_t> spared_;
  pid_t process_ = 0;
  int socket_ = -1;
};

}  // namespace multiraft::cli

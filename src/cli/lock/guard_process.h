#pragma once
// The guard process (guard.h), and the messages that it exchanges with multiraftctl.

#include <cstdint>
#include <string>
#include <vector>

#include "cli/lock/guard.h"

namespace multiraft::cli {

/// From multiraftctl to the guard. The first one is a kDeadline, and starts the command.
struct GuardRequest {
  enum class Kind : int64_t {
    kDeadline,     ///< `value` is the new deadline.
    kStop,         ///< The lock is gone.
    kSignal,       ///< multiraftctl alone has received the signal `value`.
    kGroupSignal,  ///< Its whole process group has received the signal `value`.
  };
  Kind kind = Kind::kStop;
  int64_t value = 0;
};

/// Runs in the child of a fork, with all signals blocked. Sends a final Guard::Report to `socket`
/// when all processes of the command have ended, and then exits.
[[noreturn]] void run_guard_process(int socket, const std::vector<std::string>& command,
                                    int64_t grace_ms);

}  // namespace multiraft::cli

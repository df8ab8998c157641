#pragma once
// Runs a command of the user, and collects its output.

#include <cstddef>
#include <cstdint>
#include <string>

#include "env/clock.h"
#include "multiraft/status.h"

namespace multiraft::env {

struct CommandLimits {
  int64_t timeout_ns = 60 * kSecond;
  size_t output_bytes_max = size_t{64} << 10;
};

/// Runs `command` with /bin/sh, without input and with this process's standard error, and returns
/// its standard output once it has exited with status 0. At a limit, the shell is killed. Errors
/// contain neither the command nor its output. Blocks; any thread.
Result<std::string> run_command(const std::string& command, const CommandLimits& limits = {});

}  // namespace multiraft::env

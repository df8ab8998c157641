#pragma once
// The Linux implementation of env.h: epoll, pread/pwrite/fdatasync, CLOCK_MONOTONIC.

#include <cstdint>
#include <memory>

#include "env/env.h"

namespace multiraft::env {

/// Whom the ports of an environment serve: see Network::admits().
enum class Reach : uint8_t { kAnyMachine, kOwnMachine };

/// Events go to `event_log`, which must outlive the environment; null: they are dropped.
std::unique_ptr<Environment> make_posix_environment(EventLog* event_log = nullptr,
                                                    Reach reach = Reach::kAnyMachine);

}  // namespace multiraft::env

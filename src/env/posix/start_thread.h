#pragma once
// The one way to start a thread.

#include <string>
#include <thread>

#include "base/task.h"

namespace multiraft::env {

/// See start_own_thread().
std::thread start_thread(const std::string& name, Task body);

}  // namespace multiraft::env

#pragma once
// An environment whose files are in the memory of the process.

#include <memory>

#include "env/env.h"

namespace multiraft::env {

/// Takes time, network and threads from `real`, and starts without any file. Files need no system
/// calls, syncs succeed at once, and everything is lost with the environment.
std::unique_ptr<Environment> with_files_in_memory(std::unique_ptr<Environment> real);

}  // namespace multiraft::env

#pragma once
// The command watch, which prints the changes of keys.

#include "cli/command.h"

namespace multiraft::cli {

Command key_watch_command();

}  // namespace multiraft::cli

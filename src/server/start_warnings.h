#pragma once
// The warnings that follow from the settings and the machine. A start and -check_config both log
// them.

#include "server/options.h"

namespace multiraft::server {

/// Call this after start_logging(). It raises the limit of open files, as the server does.
void log_start_warnings(const CommandLine& line);

}  // namespace multiraft::server

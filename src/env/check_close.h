#pragma once
// Network and FUSE file systems may report a failed write only when the file is closed, even after
// a successful sync. The destructor of a File cannot report that.

#include <string>

#include "multiraft/status.h"

namespace multiraft::env {

/// Returns the error that closing the descriptor would report. Call it after the last write. The
/// descriptor stays open and keeps its lock. It may be -1, as for a simulated File. Blocks.
Status check_close(int descriptor, const std::string& path);

}  // namespace multiraft::env

#pragma once
// Merges the logs of a state directory that has one for each worker.

#include <cstdint>
#include <string>
#include <vector>

#include "base/limits.h"
#include "env/env.h"
#include "multiraft/status.h"

namespace multiraft::host {

/// A node serves nobody while it merges, and its supervisor kills it if that takes minutes.
inline constexpr uint64_t kMergedBytesMax = 4'096 * limits::kMiB;

/// Copies the groups of all other logs into the first one, which then becomes the only one. Returns
/// the last batch that each log had before, by which other nodes recognize an older copy. After an
/// error or a crash, either all logs are still in use and complete, or the first one is. Blocks.
Result<std::vector<uint64_t>> merge_logs(env::Environment& env, const std::string& state_dir,
                                         uint32_t logs, uint64_t segment_bytes,
                                         uint64_t bytes_max = kMergedBytesMax);

}  // namespace multiraft::host

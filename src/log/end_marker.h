#pragma once
// The empty file whose name is the id of a log's newest segment (docs/formats/log.md). Without it,
// a copy of the directory that lacks the newest segments would look like a complete, older log.

#include <cstdint>
#include <string>
#include <utility>

#include "env/file_system.h"
#include "multiraft/status.h"

namespace multiraft::log {

/// The id is in the name because a rename is atomic and needs no free space. All calls block, and
/// must come from one thread at a time.
class EndMarker {
 public:
  EndMarker(env::FileSystem& files, std::string directory)
      : files_(files), directory_(std::move(directory)) {}

  /// Takes over the marker that the directory has, if any, and moves it to `newest`.
  Status open(uint64_t newest);
  /// The segment must be durable, so that no crash leaves the marker ahead of the log. The marker
  /// is durable when this returns. The call may be repeated after a failure.
  Status move_to(uint64_t newest);

 private:
  env::FileSystem& files_;
  const std::string directory_;
  uint64_t marked_ = 0;  ///< 0: there is no marker.
};

/// kCorruption if the log in the directory has no marker, or ends before the marked segment.
Status check_log_end(env::FileSystem& files, const std::string& directory);

}  // namespace multiraft::log

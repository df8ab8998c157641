#pragma once
// Unpacks a snapshot that is compressed with gzip or zip, as k3s and RKE2 write it.

#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <string_view>

#include "env/env.h"
#include "multiraft/status.h"

namespace multiraft::etcd_snapshot {

struct UnpackOptions {
  static constexpr size_t kStartBytes = 32;

  std::string temporary_directory;
  uint64_t bytes_max = 0;  ///< For the unpacked file.
  /// Gets the first kStartBytes of a packed file, or all of a shorter one. Exactly one file of an
  /// archive must pass, and the others are ignored.
  std::function<bool(std::string_view start)> is_snapshot;
};

/// Returns `file` itself if it is not compressed. Otherwise the result is a temporary file without
/// a name, which disappears when it is closed or the process ends. Blocks.
Result<std::unique_ptr<env::File>> unpack(env::Environment& env, std::unique_ptr<env::File> file,
                                          const UnpackOptions& options);

}  // namespace multiraft::etcd_snapshot

#pragma once
// Tells a file from its copies. A rename keeps the identity, and so does a snapshot of the volume.

#include <cstdint>

#include "env/file_system.h"

namespace multiraft::env {

/// A field is 0 if the file system does not have it.
struct FileIdentity {
  uint64_t inode = 0;
  uint64_t birth_ns = 0;

  /// False if that is unknown. The time of birth is the better evidence, because some file
  /// systems reuse an inode at once, and others number their files again at each mount.
  bool is_other_file_than(const FileIdentity& other) const {
    if (birth_ns != 0 && other.birth_ns != 0) return birth_ns != other.birth_ns;
    return inode != 0 && other.inode != 0 && inode != other.inode;
  }
  friend bool operator==(const FileIdentity&, const FileIdentity&) = default;
};

/// Empty for a simulated file, and after an error. Blocks.
FileIdentity identity_of(const File& file);

}  // namespace multiraft::env

#pragma once
// Stores a large file as several parts and an index (docs/formats/backup-storage.md).

#include <cstddef>
#include <memory>

#include "backup/storage/storage.h"

namespace multiraft::storage {

struct PartOptions {
  /// Whether a file that is larger than a part is split. Split files are read in either case.
  bool splits = true;
  size_t part_bytes = size_t{8} << 20;
};

/// The index has the name of the file and is written last, so that only complete files are visible.
/// Each writer gives its parts unique names, so an index never refers to the parts of another
/// version of the file. Parts without an index are listed as leftovers. `env` outlives the result.
std::unique_ptr<Storage> with_parts(env::Environment& env, std::unique_ptr<Storage> inner,
                                    const PartOptions& options);

}  // namespace multiraft::storage

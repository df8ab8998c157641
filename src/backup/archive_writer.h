#pragma once
// Writes the files of one backup, and notices if another command writes to the same place.

#include <memory>
#include <string>

#include "backup/archive.h"
#include "backup/storage/storage.h"

namespace multiraft::backup {

/// A storage has no locks, so the writer that began last owns the place, and the others fail with
/// kConflict at their next file. Blocks. Between begin() and finish(), any thread may call it.
class ArchiveWriter {
 public:
  /// `storage` outlives it. `token` differs from that of every other writer.
  ArchiveWriter(storage::Storage& storage, std::string token)
      : storage_(storage), token_(std::move(token)) {}

  /// Removes what an interrupted backup has left. kAlreadyExists if the place holds a complete one,
  /// or anything else but the lost+found of a file system.
  Status begin();
  Result<std::unique_ptr<storage::FileWriter>> create(const std::string& name);
  /// Finishes a file from create().
  Status commit(storage::FileWriter& file);
  /// Also succeeds if the storage forbids it.
  Status remove(const std::string& name);
  /// From here on the backup is complete, also after a crash.
  Status finish(const Archive& archive);

 private:
  /// The files that an interrupted backup has left.
  Result<std::vector<std::string>> list_remains();
  Status check_claim();

  storage::Storage& storage_;
  const std::string token_;
};

}  // namespace multiraft::backup

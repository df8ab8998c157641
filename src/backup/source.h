#pragma once
// What a restore reads: a saved backup, or a state that is computed from one.

#include <memory>
#include <string>
#include <vector>

#include "backup/archive.h"
#include "backup/relation.h"
#include "backup/state_reader.h"
#include "backup/storage/storage.h"
#include "registry/view.h"

namespace multiraft::backup {

/// Its methods block, and may be called on several threads at once.
class Source {
 public:
  virtual ~Source() = default;

  /// Names the source in messages.
  virtual std::string describe() const = 0;
  /// No row of a file has a revision above that of the file.
  virtual const Archive& archive() const = 0;
  /// Not 0 if the same state can also be read from other files. A restore records its progress by
  /// file and row, so it must be resumed with the same edition.
  virtual uint64_t edition() const { return 0; }
  virtual Result<registry::RegistryView> read_registry() = 0;
  /// The cluster and the epoch that this state is from.
  BackupOrigin origin() const;
  /// False for the output of `backup save`, which knows nothing that was withdrawn after it.
  virtual bool knows_later_access() const { return false; }
  /// The newest registries that the backup has besides this state, which tell what access was
  /// withdrawn since. Fails if one is damaged, unless the caller `accepts_older` ones.
  virtual Result<std::vector<registry::RegistryView>> read_later_registries(bool accepts_older);
  /// Reads and checks a file of archive(), and passes its rows to `sink`, which may be null. Each
  /// call gives the same rows in the same order. An error of `sink` is returned with its code.
  virtual Result<StateSummary> read(const ArchiveFile& file, const RecordSink& sink) = 0;
};

/// The backup at the top of `storage`, which outlives the result. kNotFound if there is no complete
/// one.
Result<std::unique_ptr<Source>> open_archive(storage::Storage& storage);

}  // namespace multiraft::backup

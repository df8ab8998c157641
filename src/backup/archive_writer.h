#pragma once
// Writes the files of one backup, and notices if another command writes to the same place.

#include <memory>
#include <optional>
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
  /// For another plan of the same backup. It keeps the files, but ends all who have joined.
  Status begin_again(std::string token);
  /// Instead of begin(): takes over the backup whose plan has this token, and keeps its files.
  Status continue_after(const std::string& token);
  /// Replaces begin() in a process that only adds files to the backup with this token.
  void join(std::string token);
  /// For the plan of a backup.
  const std::string& token() const { return token_; }
  Result<std::unique_ptr<storage::FileWriter>> create(const std::string& name);
  /// Finishes a file from create().
  Status commit(storage::FileWriter& file);
  /// Also succeeds if the storage forbids it.
  Status remove(const std::string& name);
  /// Comes before finish() in a backup that can be continued. Either finish() then finds the claim
  /// of a successor, or that successor finds this draft and finishes with the same list. So it does
  /// no harm if the storage gets this writer's list last.
  Status write_draft(const Archive& archive);
  /// After continue_after(). Nothing unless there is a draft, and all of its files exist.
  Result<std::optional<Archive>> read_draft();
  /// From here on the backup is complete, also after a crash.
  Status finish(const Archive& archive, bool has_draft = false);
  /// After finish(): removes the plan, and the files of ranges that were saved twice.
  void remove_unlisted(const Archive& archive);
  /// kConflict once the backup is complete or replaced.
  Status check_claim();

 private:
  /// The files that an interrupted backup has left.
  Result<std::vector<std::string>> list_remains();
  Status check_unfinished();
  Result<bool> has_files_of(const Archive& archive);
  /// False if the writer that has replaced this one has discarded the files.
  bool may_be_continued(const Archive& archive);

  storage::Storage& storage_;
  std::string token_;
  bool is_owner_ = true;
  bool has_pieces_ = false;  ///< Found by list_remains().
};

/// True if the backup whose plan has this token can be finished without its snapshot.
bool has_draft(storage::Storage& storage, const std::string& token);

}  // namespace multiraft::backup

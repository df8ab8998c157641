#pragma once
// Writes the files of one backup, and notices if another command writes to the same place.

#include <atomic>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "backup/archive.h"
#include "backup/storage/storage.h"

namespace multiraft::backup {

/// A storage has no locks, so the writer that began last owns the place, and the others fail with
/// kConflict at their next file. A request that they have sent cannot be recalled and may arrive at
/// any later time, so two backups in one place never use the same name for different content.
///
/// Blocks. Between begin() and finish(), any thread may call it.
class ArchiveWriter {
 public:
  enum class Place : uint8_t {
    kOwn,       ///< No other backup begins there, although another writer may continue this one.
    kReusable,  ///< A user has named it.
    /// Likewise, but the files must have their usual names, which older releases expect.
    kReusableWithUsualNames,
  };
  /// `storage` outlives it. `token` is a number that differs from that of every other writer.
  ArchiveWriter(storage::Storage& storage, std::string token, Place place = Place::kOwn)
      : storage_(storage), token_(std::move(token)), place_(place) {}

  /// Removes what an interrupted backup has left. kAlreadyExists if the place holds a complete one,
  /// or anything else but the lost+found of a file system. A backup that lacks only its MANIFEST
  /// gets it, and counts as complete.
  Status begin();
  /// For another plan of the same backup. It keeps the files, but ends all who have joined.
  Status begin_again(std::string token);
  /// Instead of begin(): takes over the backup whose plan has this token, and keeps its files.
  Status continue_after(const std::string& token);
  /// Replaces begin() in a process that only adds files to the backup with this token.
  void join(std::string token);
  /// For the plan of a backup.
  const std::string& token() const { return token_; }
  /// The usual name of a file, unless an earlier backup in this place may have used it.
  std::string own_name(std::string_view usual) const { return std::string(usual) + suffix_; }
  Result<std::unique_ptr<storage::FileWriter>> create(const std::string& name);
  /// Finishes a file from create().
  Status commit(storage::FileWriter& file);
  /// Also succeeds if the storage forbids it.
  Status remove(const std::string& name);
  /// From here on the backup is complete, also after a crash. If it may have a successor, it first
  /// stores a draft of the MANIFEST. Either this writer then finds the claim of the successor, or
  /// the successor finds the draft and writes the same MANIFEST.
  Status finish(const Archive& archive, bool has_plan = false);
  /// After continue_after(). Nothing unless there is a draft, and all of its files exist.
  Result<std::optional<Archive>> read_draft();
  /// Instead of finish(), for the result of read_draft().
  Status finish_draft(const Archive& draft);
  /// kConflict once the backup is complete or replaced.
  Status check_claim();

 private:
  /// What an interrupted backup has left.
  struct Remains {
    std::vector<std::string> files;
    std::vector<std::string> leftovers;
    bool has_pieces = false;
    bool has_mark = false;

    bool has_used_names() const { return has_mark || !files.empty(); }
  };
  struct Draft {
    std::string token;
    Archive archive;
  };

  Result<Remains> list_remains();
  Status finish_predecessor();
  Status choose_names(const Remains& remains);
  Status check_unfinished();
  Status claim_unfinished();
  Status check_own_files(const Archive& archive);
  Result<std::optional<Draft>> read_any_draft();
  Result<bool> has_files_of(const Archive& archive);
  Status write_list(const Archive& archive, bool has_draft);
  void remove_unlisted(const Archive& archive);

  storage::Storage& storage_;
  std::string token_;
  const Place place_;
  std::string suffix_;
  std::atomic<bool> must_mark_{false};  ///< It is the first writer, and has committed no file yet.
  bool is_owner_ = true;
};

/// True if the backup whose plan has this token can be finished without its snapshot.
bool has_draft(storage::Storage& storage, const std::string& token);

}  // namespace multiraft::backup

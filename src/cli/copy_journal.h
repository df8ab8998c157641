#pragma once
// Remembers the keys that `feed read` has printed after its stored position during a first copy.
//
// A resumed copy of an ordinary feed lists the keys that exist, so it never mentions one that was
// printed and then deleted. A program that applies each line at once would keep that key forever.
// Such keys are **doubtful** after a restart, until the feed mentions them. Those that are still
// doubtful at the first checkpoint do not exist.
//
// The file has lines. "@POSITION" begins a section, whose other lines are keys in base64: those
// that are doubtful for a run that resumes at this position.

#include <cstdint>
#include <memory>
#include <optional>
#include <set>
#include <span>
#include <string>
#include <string_view>
#include <utility>

#include "backup/change_reader.h"
#include "env/env.h"

namespace multiraft::cli {

/// nullopt if the journal has no section for the position. Ignores a last line that is incomplete.
Result<std::optional<std::set<std::string>>> parse_copy_journal(std::string_view text,
                                                                std::string_view position);

/// One thread at a time. Each change of the file is durable when the call returns.
class CopyJournal {
 public:
  /// `files` outlives it.
  CopyJournal(env::FileSystem& files, std::string path) : files_(files), path_(std::move(path)) {}

  /// Opens the journal if this stored position is within a first copy.
  Status resume(const std::string& position);
  bool is_open() const { return file_ != nullptr; }
  const std::set<std::string>& doubtful_keys() const { return doubtful_; }

  /// Call this before the changes are printed. It does nothing unless the journal is open.
  Status note(std::span<const backup::KeyChange> changes);
  /// Call these before and after a position within the first copy is stored. In between, the file
  /// has sections for both the old and the new position.
  Status prepare(const std::string& position);
  Status begin_at(const std::string& position);
  /// Call this once the stored position is no longer within a first copy.
  Status remove();

 private:
  std::string section(const std::string& position) const;
  Status append(std::string_view text);

  env::FileSystem& files_;
  const std::string path_;
  std::unique_ptr<env::File> file_;
  uint64_t size_bytes_ = 0;
  std::set<std::string> doubtful_;
};

}  // namespace multiraft::cli

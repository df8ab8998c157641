#pragma once
// The file in which `feed read` and `watch` keep their position.

#include <memory>
#include <string>
#include <string_view>
#include <utility>

#include "env/env.h"

namespace multiraft::cli {

bool is_position_text(std::string_view text);

/// Beside the file are FILE.lock, and FILE.consumer with some earlier position. The latter proves
/// who the consumer is while FILE has no position. FILE.progress exists if the program that reads
/// the output stores it between checkpoints too. Unless it is empty, it names a checkpoint, and any
/// other position in FILE is between checkpoints. All writes are atomic and durable.
class PositionFile {
 public:
  /// Locks and reads the file, which need not exist. If `path` is a symbolic link, all files are
  /// beside its target. `files` outlives the result.
  static Result<PositionFile> open(env::FileSystem& files, const std::string& path);

  // -- As open() has found them; empty if there is none.
  const std::string& position() const { return position_; }
  const std::string& former_position() const { return former_position_; }
  bool has_progress() const { return has_progress_; }
  bool is_between_checkpoints() const { return is_between_checkpoints_; }

  /// For a CopyJournal.
  std::string journal_path() const { return path_ + ".copy"; }
  Status note_progress() { return write(path_ + kProgress, ""); }
  /// An empty position makes the next run begin with all keys.
  Status store(const std::string& position);
  Status store_between_checkpoints(const std::string& position);
  Status store_consumer(const std::string& position) { return write(path_ + kConsumer, position); }

 private:
  static constexpr const char* kConsumer = ".consumer";
  static constexpr const char* kProgress = ".progress";

  PositionFile(env::FileSystem& files, std::string path) : files_(&files), path_(std::move(path)) {}
  Status read(const std::string& path, std::string& position);
  Status write(const std::string& path, const std::string& position);

  env::FileSystem* files_;
  std::string path_;
  std::unique_ptr<env::FileLock> lock_;
  std::string position_;
  std::string former_position_;
  bool has_progress_ = false;
  bool is_between_checkpoints_ = false;
  bool is_marked_ = false;  ///< FILE.progress is not empty.
  std::string checkpoint_;  ///< What FILE has, unless is_marked_.
};

}  // namespace multiraft::cli

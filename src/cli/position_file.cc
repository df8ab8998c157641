#include "cli/position_file.h"

#include <algorithm>
#include <filesystem>
#include <utility>

#include "base/limits.h"
#include "cli/input.h"

namespace multiraft::cli {
namespace {

constexpr size_t kPositionFileBytesMax = 33 * limits::kMiB;

/// Unlike std::filesystem::canonical(), it also follows a link whose target does not exist yet.
Result<std::string> target_of_links(const std::string& name) {
  constexpr int kLinksMax = 40;
  std::filesystem::path path = name;
  for (int links = 0; links < kLinksMax; ++links) {
    std::error_code is_no_link;
    const std::filesystem::path target = std::filesystem::read_symlink(path, is_no_link);
    if (is_no_link) return path.string();
    path = path.parent_path() / target;
  }
  return Status(StatusCode::kInvalidArgument,
                "cannot use the position file " + name + ": its symbolic links form a loop");
}

}  // namespace

bool is_position_text(std::string_view text) {
  return std::ranges::all_of(text, [](char c) { return c > ' ' && c < 0x7f; });
}

Result<PositionFile> PositionFile::open(env::FileSystem& files, const std::string& path) {
  Result<std::string> target = target_of_links(path);
  if (!target) return target.status();
  PositionFile file(files, std::move(*target));
  // The file itself is replaced at each checkpoint, so it cannot carry the lock.
  auto lock = files.lock(file.path_ + ".lock");
  if (!lock) {
    return Status(lock.status().code(),
                  "cannot use the position file " + path + ": " + lock.status().message());
  }
  file.lock_ = std::move(*lock);
  MR_RETURN_IF_ERROR(file.read(file.path_, file.position_));
  MR_RETURN_IF_ERROR(file.read(file.path_ + kConsumer, file.former_position_));
  const Result<bool> has_progress = files.exists(file.path_ + kProgress);
  if (!has_progress) return has_progress.status();
  file.has_progress_ = *has_progress;
  std::string mark;
  MR_RETURN_IF_ERROR(file.read(file.path_ + kProgress, mark));
  file.is_marked_ = !mark.empty();
  file.is_between_checkpoints_ = file.is_marked_ && mark != file.position_;
  file.checkpoint_ = file.position_;
  return file;
}

Status PositionFile::store(const std::string& position) {
  if (is_marked_ && !position.empty()) MR_RETURN_IF_ERROR(write(path_ + kProgress, position));
  MR_RETURN_IF_ERROR(write(path_, position));
  checkpoint_ = position;
  return std::exchange(is_marked_, false) ? note_progress() : Status::ok();
}

Status PositionFile::store_between_checkpoints(const std::string& position) {
  if (!std::exchange(is_marked_, true)) {
    MR_RETURN_IF_ERROR(write(path_ + kProgress, checkpoint_.empty() ? "none" : checkpoint_));
  }
  return write(path_, position);
}

Status PositionFile::read(const std::string& path, std::string& position) {
  const Result<bool> exists = files_->exists(path);
  if (!exists || !*exists) return exists.status();
  const Result<std::string> text = read_input(path, kPositionFileBytesMax, "a position");
  if (!text) return text.status();
  position = text->substr(0, text->find_last_not_of("\r\n") + 1);
  if (is_position_text(position)) return Status::ok();
  return {StatusCode::kInvalidArgument,
          path + " does not contain a position: name another file with --position-file"};
}

Status PositionFile::write(const std::string& path, const std::string& position) {
  const Status written =
      files_->write_file_atomically(path, position.empty() ? "" : position + "\n");
  if (written) return written;
  return {written.code(), "cannot store the position: " + written.message() +
                              ". The file is replaced each time, so its directory must be "
                              "writable, and the file must not be a mount point"};
}

}  // namespace multiraft::cli

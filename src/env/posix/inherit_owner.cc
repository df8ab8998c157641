#include "env/inherit_owner.h"

#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include <filesystem>

#include "env/posix/unique_fd.h"

namespace multiraft::env {

/// The directory's owner can replace any name meanwhile, so the file must be found in the very
/// directory whose owner it gets, and is changed only through its descriptor.
void inherit_owner(int descriptor, const std::string& path) {
  if (descriptor < 0 || ::geteuid() != 0) return;
  const std::filesystem::path whole = std::filesystem::path(".") / path;
  const UniqueFd parent(::open(whole.parent_path().c_str(), O_PATH | O_DIRECTORY | O_CLOEXEC));
  struct stat directory;
  struct stat named;
  struct stat opened;
  if (!parent || ::fstat(parent.get(), &directory) != 0 || directory.st_uid == 0 ||
      ::fstatat(parent.get(), whole.filename().c_str(), &named, AT_SYMLINK_NOFOLLOW) != 0 ||
      ::fstat(descriptor, &opened) != 0) {
    return;
  }
  const bool is_same = named.st_dev == opened.st_dev && named.st_ino == opened.st_ino;
  const bool has_one_name = S_ISDIR(opened.st_mode) || opened.st_nlink == 1;
  if (!is_same || !has_one_name || opened.st_uid != 0) return;
  // Some file systems have no owners; that must not keep a file from being written there.
  [[maybe_unused]] const int changed = ::fchown(descriptor, directory.st_uid, directory.st_gid);
}

}  // namespace multiraft::env

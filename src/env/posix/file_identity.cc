#include "env/file_identity.h"

#include <fcntl.h>
#include <sys/stat.h>

namespace multiraft::env {

FileIdentity identity_of(const File& file) {
  constexpr uint64_t kNsPerSecond = 1'000'000'000;
  struct statx facts = {};
  if (file.descriptor() < 0 ||
      ::statx(file.descriptor(), "", AT_EMPTY_PATH, STATX_INO | STATX_BTIME, &facts) != 0) {
    return {};
  }
  FileIdentity identity;
  if ((facts.stx_mask & STATX_INO) != 0) identity.inode = facts.stx_ino;
  if ((facts.stx_mask & STATX_BTIME) != 0) {
    identity.birth_ns =
        static_cast<uint64_t>(facts.stx_btime.tv_sec) * kNsPerSecond + facts.stx_btime.tv_nsec;
  }
  return identity;
}

}  // namespace multiraft::env

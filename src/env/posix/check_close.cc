#include "env/check_close.h"

#include <fcntl.h>
#include <unistd.h>

#include <cerrno>
#include <system_error>

namespace multiraft::env {

Status check_close(int descriptor, const std::string& path) {
  if (descriptor < 0) return Status::ok();
  // Linux has the file system flush the file at the close of each descriptor, not only of the last.
  const int copy = ::fcntl(descriptor, F_DUPFD_CLOEXEC, 0);
  if (copy >= 0 && ::close(copy) == 0) return Status::ok();
  const int error = errno;
  return {StatusCode::kIoError, "close " + path + ": " + std::generic_category().message(error)};
}

}  // namespace multiraft::env

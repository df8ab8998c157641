#include "env/posix/host_process.h"

#include <dlfcn.h>
#include <fcntl.h>
#include <link.h>
#include <openssl/crypto.h>
#include <poll.h>
#include <unistd.h>

#include <filesystem>
#include <system_error>

#include "env/posix/forks.h"
#include "env/posix/unique_fd.h"

namespace multiraft::env {
namespace {

/// OpenSSL would free its state in a handler of exit(), while nodes still use it. Only the first
/// initialization in a process decides that, so this must precede the program's own constructors.
[[gnu::constructor(1000)]] void keep_openssl_during_exit() {
  OPENSSL_init_crypto(OPENSSL_INIT_NO_ATEXIT, nullptr);
}

/// Code of the library can run after the last node has stopped: a name lookup may still be in
/// progress, and RocksDB cleans up at the end of each thread that has read from it.
void stay_loaded() {
  Dl_info symbol{};
  void* found = nullptr;
  if (::dladdr1(reinterpret_cast<void*>(&stay_loaded), &symbol, &found, RTLD_DL_LINKMAP) == 0) {
    return;
  }
  const char* const name = static_cast<const link_map*>(found)->l_name;
  if (*name == '\0') return;  // The library is part of the executable.
  if (void* const self = ::dlopen(name, RTLD_LAZY | RTLD_NOLOAD | RTLD_NODELETE)) ::dlclose(self);
}

/// Otherwise a log could get the number 2, and the next error message would overwrite it. Reads and
/// writes of a placeholder fail like those of a closed descriptor.
void occupy_standard_descriptors() {
  for (;;) {
    UniqueFd lowest(::open("/dev/null", O_PATH | O_CLOEXEC));
    if (!lowest || lowest.get() > STDERR_FILENO) return;
    lowest.release();
  }
}

}  // namespace

void enter_host_process() {
  watch_forks();
  stay_loaded();
  occupy_standard_descriptors();
}

Status make_absolute(std::string& path) {
  if (path.empty()) return Status::ok();
  std::error_code error;
  const std::filesystem::path absolute = std::filesystem::absolute(path, error);
  if (error) {
    return {StatusCode::kInvalidArgument, "cannot find " + path + " in the working directory: " +
                                              error.message() + "; use an absolute path"};
  }
  path = absolute.string();
  return Status::ok();
}

void write_to_standard_error(std::string_view text) {
  pollfd output{STDERR_FILENO, POLLOUT, 0};
  if (::poll(&output, 1, 0) > 0) (void)!::write(STDERR_FILENO, text.data(), text.size());
}

ForkMark::ForkMark() : generation_(fork_generation()) {}

bool ForkMark::is_inherited() const { return generation_ != fork_generation(); }

}  // namespace multiraft::env

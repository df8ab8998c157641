#pragma once
// What the library needs in order to live in the process of another program (ADR 0024).

#include <cstdint>
#include <string>
#include <string_view>

#include "multiraft/status.h"

namespace multiraft::env {

/// Call it before the library opens a file or starts a thread. Any thread, any number of times.
/// - Forked children no longer inherit the library's sockets and locks.
/// - A shared object that contains the library stays loaded after dlclose().
/// - Standard descriptors that are closed get a placeholder, so that no file takes their number.
void enter_host_process();

/// Makes the path independent of later changes of the working directory. An empty one stays empty.
Status make_absolute(std::string& path);

/// For the last words of a process. The text is dropped if standard error is a full pipe.
void write_to_standard_error(std::string_view text);

/// Tells the process that has created it from its forked children, without a system call. Create it
/// after enter_host_process().
class ForkMark {
 public:
  ForkMark();
  bool is_inherited() const;

 private:
  uint64_t generation_;
};

}  // namespace multiraft::env

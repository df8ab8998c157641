#pragma once
// The places from which a program cannot wait for the threads of its node.

#include "env/own_thread.h"
#include "env/posix/host_process.h"
#include "multiraft/status.h"

namespace multiraft::library {

/// A member of each object that has threads. Thread-safe.
class ThreadAccess {
 public:
  /// kCancelled in a forked child, which has none of the threads, and in an exit() that one of them
  /// has called. The owner must then neither be used nor destroyed, because its mutexes may be
  /// locked permanently, and its descriptors still serve the running node.
  Status check() const {
    if (created_in_.is_inherited()) {
      return {StatusCode::kCancelled,
              "the node belongs to the parent process: start a node of its own in a forked child"};
    }
    if (env::is_exiting_on_own_thread()) return {StatusCode::kCancelled, "the process is exiting"};
    return Status::ok();
  }

 private:
  env::ForkMark created_in_;
};

}  // namespace multiraft::library

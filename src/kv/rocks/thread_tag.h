#pragma once
// Identifies threads: the batch of a worker, applied but not committed, is found by its thread.

namespace multiraft::kv {

/// The address of a thread-local variable identifies the thread.
inline const void* this_thread() {
  static thread_local char tag;
  return &tag;
}

}  // namespace multiraft::kv

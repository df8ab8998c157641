#pragma once
// Identifies the caller across tasks. An executor keeps its role when it moves to another thread.

namespace multiraft {

/// Set by the event loop while it runs the tasks of an executor; null elsewhere.
inline thread_local const void* t_executor_role = nullptr;

/// Differs between executors, and between threads that run none.
inline const void* thread_role() {
  return t_executor_role != nullptr ? t_executor_role : static_cast<const void*>(&t_executor_role);
}

}  // namespace multiraft

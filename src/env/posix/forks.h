#pragma once
// Keeps sockets and locks out of the children that a program forks. Such a child would otherwise
// hold a node's ports, connections and state directory after the node has stopped or crashed.
// Thread-safe.

#include <absl/functional/function_ref.h>

#include <cstdint>

#include "env/posix/unique_fd.h"

namespace multiraft::env {

/// Installs the handlers for fork(), once. Processes that never fork need not call it.
void watch_forks();

/// Takes the descriptor that `open` returns, or its -1 and errno. `open` must not block. In a child
/// that is forked after watch_forks(), the number refers to a placeholder.
UniqueFd open_unshared(absl::FunctionRef<int()> open);

/// True if a child is so new that it may not have dropped its copies of those descriptors yet.
bool has_just_forked();

/// Higher in a child than in its parent.
uint64_t fork_generation();

/// A descriptor that only occupies its number. It needs no path, cannot be read or written, and
/// gives a child that confines itself no access to any file.
UniqueFd open_placeholder();

}  // namespace multiraft::env

#pragma once
// Temporary files in the location, for the changes that TMPDIR has no room for. They are no part of
// the backup, and only the process that writes them reads them.

#include <absl/functional/function_ref.h>

#include <cstddef>
#include <functional>
#include <memory>

#include "backup/storage/storage.h"
#include "env/env.h"

namespace multiraft::agent {

/// Makes one request to the storage, and may repeat it.
using RetryRequest = std::function<Status(absl::FunctionRef<Status()> request)>;
inline Status try_once(absl::FunctionRef<Status()> request) { return request(); }

/// A file is read efficiently at so many places at once.
inline constexpr size_t kOverflowReadersMax = 16;

/// The file can only be appended to, and removes itself when it is destroyed. It blocks, is for one
/// thread at a time, and needs about 50 MiB of memory while it is read. `storage` outlives it.
std::unique_ptr<env::File> create_overflow_file(env::Environment& env, storage::Storage& storage,
                                                RetryRequest retry);
/// Removes what killed agents have left, as far as it can. Only for the agent that has the turn.
void remove_overflow_files(storage::Storage& storage);

}  // namespace multiraft::agent

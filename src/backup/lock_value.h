#pragma once
// Recognizes the keys of locks and elections, which belong to running processes and not to the
// data.

#include <string_view>

namespace multiraft::backup {

/// True for the value that multiraftctl and the client libraries give to the key of a lock. Such a
/// key also has a time to live.
bool is_lock_value(std::string_view value);

}  // namespace multiraft::backup

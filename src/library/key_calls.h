#pragma once
// What the calls of KeyValueStore and Keyspace share: checks of their arguments, and translations
// between the public types and those of the node.

#include <cstdint>
#include <string_view>

#include "host/results.h"
#include "kv/command.h"
#include "multiraft/keyspace.h"
#include "multiraft/node_host.h"

namespace multiraft::library {

Status check_key(std::string_view key);
Status check_value(std::string_view value);
Status check_span(const KeySpan& span);
/// True if the same call may succeed later.
bool is_temporary(StatusCode code);
/// Revision 0: the key does not exist.
kv::Condition condition_for(uint64_t revision);
host::ReadMode read_mode(Consistency consistency);
/// Ok if the command was executed.
Status status_of_code(kv::ResultCode code);

}  // namespace multiraft::library

#pragma once
// A part of the sharded keyspace, as requests name it.

#include <string>
#include <string_view>

#include "base/span.h"

namespace multiraft::backup {

/// Each parameter begins with "&". Empty for all keys.
std::string span_query(Span span);

/// "NAME_base64=...". In the standard alphabet, percent-encoded, the longest keys would not fit
/// into a request line.
std::string key_parameter(const std::string& name, std::string_view bytes);

}  // namespace multiraft::backup

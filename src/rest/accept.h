#pragma once
// The Accept field of a request (RFC 9110 12.5.1).

#include <string_view>

namespace multiraft::rest {

/// True if the client names JSON as an accepted type, unless it names raw bytes with a higher
/// weight. Clients that accept anything get the raw bytes.
bool accepts_json(std::string_view accept);
/// True if the client names server-sent events, as an EventSource does.
bool accepts_events(std::string_view accept);

}  // namespace multiraft::rest

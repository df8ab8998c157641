#pragma once
// Parses the head of a request with Boost.Beast. Only parser.cc includes Beast.

#include <string_view>

#include "http/message.h"

namespace multiraft::http {

struct HeadOutcome {
  bool ok = false;
  ProtocolError error = ProtocolError::kMalformed;
  std::string_view detail;  ///< Static text for the client.
};

/// `bytes` must be a complete head including its empty line; see find_head_end(). On success `head`
/// has views into it. Strict wherever two programs might disagree on the end of a request (RFC 9112
/// section 11.2). Malformed: a length together with a transfer coding, several lengths, any coding
/// except "chunked", folded lines, several hosts, or none although `needs_host` is set.
HeadOutcome parse_head(std::string_view bytes, RequestHead& head, bool needs_host = true);

/// The size of the head at the start of `bytes`, or 0 if it is incomplete. The caller keeps
/// `searched` between calls and sets it to 0 for a new request.
size_t find_head_end(std::string_view bytes, size_t& searched);

/// True if a line in `bytes` ends without a CR.
bool has_bare_line_feed(std::string_view bytes);

/// False if `bytes` cannot be the beginning of an HTTP request. Then a client that speaks another
/// protocol need not wait for a timeout.
bool may_begin_request(std::string_view bytes);

}  // namespace multiraft::http

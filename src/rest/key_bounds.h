#pragma once
// Ranges of keys in requests, given by a prefix or two borders; and the tokens of pages.

#include <string>
#include <string_view>

#include "api/json_body.h"
#include "api/query.h"

namespace multiraft::rest {

/// The keys in [start, end). An empty `end` is the end of the keyspace.
struct KeyBounds {
  std::string start;
  std::string end;
  bool given = false;  ///< False: the request has no borders.
  bool is_prefix = false;
};

/// These two return what is wrong, or an empty string.
std::string take_bounds(const api::Query& query, KeyBounds& bounds);
std::string take_bounds(api::SpanFields span, KeyBounds& bounds);

/// Encodes the border at which the next page begins, so it works on every node, at any time.
/// `prefix_bytes`: of the request's prefix. A long one is left out, or the two would not fit into
/// the target of the next request.
std::string page_token(const std::string& border, bool reverse, size_t prefix_bytes = 0);
/// Reduces `bounds` to the part from the token's page on. Returns what is wrong, or nothing.
std::string take_page_token(std::string_view token, KeyBounds& bounds, bool reverse);

}  // namespace multiraft::rest

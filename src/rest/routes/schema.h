#pragma once
// Turns the brief schemas of src/api/openapi (see the README there) into those of OpenAPI 3.0.

#include <boost/json/object.hpp>
#include <boost/json/value.hpp>
#include <string_view>

namespace multiraft::rest {

/// Calls `take` for each word of a list separated by spaces.
template <class Take>
void each_word(std::string_view words, Take take) {
  while (!words.empty()) {
    const size_t end = words.find(' ');
    take(words.substr(0, end));
    words.remove_prefix(end == std::string_view::npos ? words.size() : end + 1);
  }
}

/// `types` are the schemas that are copied in place; any other name becomes a reference. Objects
/// that are `closed` allow no further fields. The input is part of the program, never of a request.
boost::json::object expand_schema(const boost::json::value& brief, const boost::json::object& types,
                                  bool closed = false);

}  // namespace multiraft::rest

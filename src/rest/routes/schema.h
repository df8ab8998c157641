#pragma once
// Turns the brief schemas of src/api/openapi (see the README there) into those of OpenAPI 3.0.

#include <boost/json/array.hpp>
#include <boost/json/object.hpp>
#include <boost/json/value.hpp>
#include <cstdint>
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

// -- The parts from which a schema is made.

/// An empty text adds nothing.
boost::json::object with_description(boost::json::object schema, std::string_view text);
boost::json::object list_schema(boost::json::object item);

enum class Presence : uint8_t {
  kRequired,
  kOptional,
  kTextOrBase64,  ///< Optional, and with a second field for bytes that are not UTF-8.
};

class ObjectSchema {
 public:
  explicit ObjectSchema(const boost::json::object& types) : types_(types) {}
  void add(std::string_view name, boost::json::object schema, Presence presence);
  boost::json::object take();

 private:
  const boost::json::object& types_;
  boost::json::object properties_;
  boost::json::array required_;
};

}  // namespace multiraft::rest

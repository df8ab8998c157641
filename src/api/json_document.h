#pragma once
// Parses JSON bodies with nested values.

#include <boost/json/value.hpp>
#include <optional>
#include <string>
#include <string_view>

#include "base/limits.h"

namespace multiraft::api {

/// What a body may contain. A document needs some 50 bytes for each value, however short its text.
struct DocumentLimits {
  size_t values_max = 400'000;  ///< Lists and objects count too.
  /// Names and strings together, without their escapes.
  size_t text_bytes_max = 4 * limits::kMiB;
  bool exceeded = false;  ///< Set by parse_document().
};

/// Returns what is wrong, or an empty string. Errors: invalid JSON, text after it, a repeated
/// field, or more than the limits allow, which is found before anything is built. `out` keeps its
/// memory. It has the document even if a field is repeated.
std::string parse_document(std::string_view text, boost::json::value& out, DocumentLimits& limits);
std::string parse_document(std::string_view text, boost::json::value& out);

/// nullopt unless it is a whole number of 0 or more.
std::optional<uint64_t> whole_number(const boost::json::value& value);

}  // namespace multiraft::api

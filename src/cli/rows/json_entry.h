#pragma once
// One JSON object of an imported file, before it is known which program has written it.

#include <functional>
#include <map>
#include <string>
#include <string_view>

#include "multiraft/status.h"

namespace multiraft::cli {

struct JsonField {
  enum class Kind { kString, kNumber, kNull, kOther };
  Kind kind = Kind::kOther;
  std::string text{};  ///< Of a string, or of a number as it was written.
};

using JsonEntry = std::map<std::string, JsonField, std::less<>>;

/// Refuses any text but a single object, and an object in which a field appears twice.
Result<JsonEntry> parse_json_entry(std::string_view text);

}  // namespace multiraft::cli

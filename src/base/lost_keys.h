#pragma once
// The error for keys that have lost their last copy has the code of every other fence. Its text
// tells it from those, which end without an operator.

#include <string_view>

namespace multiraft {

inline constexpr std::string_view kLostKeysText = "These keys have lost their last copy.";

}  // namespace multiraft

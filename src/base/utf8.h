#pragma once
// Validates UTF-8 (RFC 3629). Long inputs use AVX2 if the CPU has it.

#include <cstddef>
#include <string_view>

namespace multiraft {

bool is_utf8(std::string_view bytes);

/// The length of the character with which `bytes` begins, or 0 if it begins with no valid one.
size_t utf8_character_bytes(std::string_view bytes);

}  // namespace multiraft

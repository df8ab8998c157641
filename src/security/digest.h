#pragma once
// SHA-256 hashes, as 64 hexadecimal digits in lower case.

#include <array>
#include <string>
#include <string_view>
#include <vector>

namespace multiraft::security {

std::string hex_digits_of(const std::array<unsigned char, 32>& bytes);
std::string sha256_text(std::string_view bytes);

/// The hash of each certificate in `pem`. It does not parse them, so a worker can afford it.
std::vector<std::string> certificate_hashes(std::string_view pem);

}  // namespace multiraft::security

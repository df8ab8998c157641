#include "security/admin_token.h"

#include "base/typed_text.h"
#include "security/certificates.h"
#include "security/digest.h"

namespace multiraft::security {
namespace {

/// The admin token opens everything, so it must not be guessed.
constexpr size_t kAdminTokenBytesMin = 32;
constexpr size_t kHashDigitCount = 64;
constexpr std::string_view kHashDigits = "0123456789abcdef";

}  // namespace

std::string new_admin_token() { return "mrt_" + random_secret(); }

Result<std::vector<std::string>> parse_token_hashes(std::string_view text) {
  const Result<std::vector<TypedLine>> lines = typed_lines(text);
  if (!lines) {
    return Status(StatusCode::kInvalidArgument, "cannot be read: " + lines.status().message());
  }
  std::vector<std::string> hashes;
  for (const TypedLine& line : *lines) {
    const std::string_view hash = trim_blanks(line.text);
    if (hash.size() != kHashDigitCount ||
        hash.find_first_not_of(kHashDigits) != std::string_view::npos) {
      return Status(StatusCode::kInvalidArgument,
                    "has no SHA-256 hash in line " + std::to_string(line.number) +
                        "; write the file again with `multiraftctl security node`");
    }
    hashes.emplace_back(hash);
  }
  return hashes;
}

Result<std::vector<std::string>> read_admin_token_hashes(const Files& files) {
  if (files.has(kAdminHashFile)) return files.parse(kAdminHashFile, parse_token_hashes);
  std::vector<std::string> hashes;
  if (!files.has(kAdminTokenFile)) return hashes;
  const auto tokens = files.parse(kAdminTokenFile, parse_tokens);
  if (!tokens) return tokens.status();
  for (const std::string& token : *tokens) {
    if (token.size() < kAdminTokenBytesMin) {
      return files.error(kAdminTokenFile, "has a token of fewer than 32 characters");
    }
    hashes.push_back(sha256_text(token));
  }
  return hashes;
}

}  // namespace multiraft::security

// Any bytes as a file of a security directory, and as a pattern with a name. What is accepted must
// be safe to use, and read the same after it was written again.

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>

#include "base/assert.h"
#include "base/crc32c.h"
#include "fuzz/input.h"
#include "security/admin_token.h"
#include "security/certificates.h"
#include "security/digest.h"
#include "security/directory.h"
#include "security/names.h"
#include "security/trust_records.h"

using namespace multiraft;
using namespace multiraft::security;

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  const std::string_view text = fuzz::view_of(data, size);
  if (const auto tokens = parse_tokens(text)) {
    for (const std::string& token : *tokens) {
      MR_ASSERT(token.find_first_of(" \r\n") == std::string::npos);
      MR_ASSERT(parse_tokens(token)->front() == token);
    }
  }
  if (const auto hashes = parse_token_hashes(text)) {
    MR_ASSERT(*parse_token_hashes(as_lines(*hashes)) == *hashes);
  }
  for (const std::string& hash : certificate_hashes(text)) MR_ASSERT(hash.size() == 64);
  if (const auto certificates = parse_certificates(text)) {
    for (const Certificate& each : *certificates) {
      const auto again = parse_certificates(to_pem(each));
      MR_ASSERT(again && names_of(again->front().get()) == names_of(each.get()));
      MR_ASSERT(key_fingerprint(again->front().get()) == key_fingerprint(each.get()));
      MR_ASSERT(hosts_of(again->front().get()) == hosts_of(each.get()));
      MR_ASSERT(valid_until(again->front().get()) == valid_until(each.get()));
    }
  }
  // The fuzzer would never find the checksum of the file `trust`.
  const std::string file = encode_fields(crc32c(text)).append(text);
  if (const auto records = decode_trust_records(file)) {
    MR_ASSERT(encode_trust_records(*records) == file);
    for (const std::string& revoked : records->revoked) MR_ASSERT(records->is_revoked(revoked));
  }
  const auto key = parse_private_key(text);
  MR_ASSERT(key || key.status().code() == StatusCode::kInvalidArgument);

  const std::string pattern(text.substr(0, text.find('\n')));
  const std::string_view name = text.substr(std::min(pattern.size() + 1, size));
  MR_ASSERT(matches_pattern(name, name) || name.find('*') != std::string_view::npos);
  if (matches_pattern(pattern, name)) {
    MR_ASSERT(std::count(pattern.begin(), pattern.end(), '.') ==
              std::count(name.begin(), name.end(), '.'));
  }
  if (is_dns_name(pattern) || is_ip_address(pattern)) {
    MR_ASSERT(pattern.find_first_of(", ") == std::string::npos);
  }
  return 0;
}

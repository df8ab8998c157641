#include "security/names.h"

#include <openssl/x509v3.h>

#include <algorithm>

namespace multiraft::security {
namespace {

constexpr size_t kDnsNameBytesMax = 253;
constexpr size_t kPrintedNameBytesMax = 100;
constexpr std::string_view kSeparators = "./:";

char lower_case(char c) { return c >= 'A' && c <= 'Z' ? static_cast<char>(c - 'A' + 'a') : c; }

/// Neither has a separator. After a mismatch only the last `*` needs to take another character.
bool matches_label(std::string_view pattern, std::string_view label) {
  size_t in_pattern = 0;
  size_t in_label = 0;
  size_t after_star = std::string_view::npos;
  size_t star_took_until = 0;
  while (in_label < label.size()) {
    const bool has_more = in_pattern < pattern.size();
    if (has_more && pattern[in_pattern] == '*') {
      after_star = ++in_pattern;
      star_took_until = in_label;
    } else if (has_more && lower_case(pattern[in_pattern]) == lower_case(label[in_label])) {
      ++in_pattern;
      ++in_label;
    } else if (after_star != std::string_view::npos) {
      in_pattern = after_star;
      in_label = ++star_took_until;
    } else {
      return false;
    }
  }
  return pattern.find_first_not_of('*', in_pattern) == std::string_view::npos;
}

}  // namespace

bool is_ip_address(const std::string& text) {
  if (text.find_first_not_of("0123456789abcdefABCDEF.:") != std::string::npos) return false;
  ASN1_OCTET_STRING* address = a2i_IPADDRESS(text.c_str());
  const bool is_valid = address != nullptr;
  ASN1_OCTET_STRING_free(address);
  return is_valid;
}

bool is_dns_name(std::string_view text) {
  if (text.starts_with("*.")) text.remove_prefix(2);
  if (text.empty() || text.size() > kDnsNameBytesMax) return false;
  if (text.front() == '.' || text.back() == '.' || text.find("..") != std::string_view::npos) {
    return false;
  }
  return std::all_of(text.begin(), text.end(), [](char c) {
    c = lower_case(c);
    return (c >= 'a' && c <= 'z') || (c >= '0' && c <= '9') || c == '-' || c == '_' || c == '.';
  });
}

bool matches_pattern(std::string_view pattern, std::string_view name) {
  for (;;) {
    const size_t pattern_end = pattern.find_first_of(kSeparators);
    const size_t name_end = name.find_first_of(kSeparators);
    if (!matches_label(pattern.substr(0, pattern_end), name.substr(0, name_end))) return false;
    if (pattern_end == std::string_view::npos || name_end == std::string_view::npos) {
      return pattern_end == name_end;
    }
    if (pattern[pattern_end] != name[name_end]) return false;
    pattern.remove_prefix(pattern_end + 1);
    name.remove_prefix(name_end + 1);
  }
}

std::string printable_name(std::string_view name) {
  std::string text(name.substr(0, kPrintedNameBytesMax));
  std::replace_if(
      text.begin(), text.end(), [](char c) { return c < ' ' || c > '~'; }, '?');
  return text;
}

}  // namespace multiraft::security

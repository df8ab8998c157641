#pragma once
// Parses request targets, hosts and percent-encoding (RFC 3986, RFC 9112 section 3.2).

#include <optional>
#include <string>
#include <string_view>

namespace multiraft::http {

/// -1 if it is no hexadecimal digit.
constexpr int hex_digit(char c) {
  if (c >= '0' && c <= '9') return c - '0';
  if (c >= 'a' && c <= 'f') return c - 'a' + 10;
  if (c >= 'A' && c <= 'F') return c - 'A' + 10;
  return -1;
}

/// Only ASCII letters have a case.
bool equals_ignoring_case(std::string_view a, std::string_view b);

/// The parts of a request target, not decoded. Points into it.
struct Target {
  std::string_view path;       ///< Begins with '/'.
  std::string_view query;      ///< Without the '?'.
  std::string_view authority;  ///< For "http://HOST:PORT/path"; otherwise empty.
};

/// Accepts "/path" and "http[s]://HOST/path"; nullopt for anything else or with a '#'.
std::optional<Target> split_target(std::string_view target);

/// Appends the decoded bytes. False if a '%' is not followed by two hexadecimal digits. '+' means a
/// plus sign.
bool percent_decode(std::string_view text, std::string& out);

/// Appends `text` and encodes everything except printable ASCII. Existing percent-encoding is
/// kept.
void append_ascii_uri(std::string_view text, std::string& out);

/// Accepts HOST and HOST:PORT: letters, digits, "-._~" or an IPv6 address in brackets, and a
/// decimal port. Nothing else may appear in a Location field.
bool is_valid_host(std::string_view host);
/// The part before the port, with brackets. "" for ":PORT".
std::string_view host_without_port(std::string_view host);

/// Removes the next NAME=VALUE from `query`, not decoded. False at the end.
struct QueryParameter {
  std::string_view name;
  std::string_view value;
};
bool next_parameter(std::string_view& query, QueryParameter& parameter);
bool has_parameter(std::string_view query, std::string_view name);

}  // namespace multiraft::http

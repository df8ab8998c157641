#pragma once
// Judges only the text of a host, so the result is the same on every machine.

#include <string_view>

namespace multiraft::env {

inline bool is_loopback_host(std::string_view host) {
  const bool is_127 =
      host.starts_with("127.") && host.find_first_not_of("0123456789.") == std::string_view::npos;
  return is_127 || host == "localhost" || host == "::1";
}

/// True unless the host is empty, a wildcard or loopback.
inline bool names_a_machine(std::string_view host) {
  return !host.empty() && host != "0.0.0.0" && host != "::" && !is_loopback_host(host);
}

}  // namespace multiraft::env

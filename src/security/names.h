#pragma once
// Names in certificates: which ones may be issued, and how patterns match them.

#include <string>
#include <string_view>

namespace multiraft::security {

/// True for an IPv4 address, or an IPv6 address without brackets.
bool is_ip_address(const std::string& text);
/// True for a DNS name, whose first label may be `*`.
bool is_dns_name(std::string_view text);
/// In `pattern`, `*` stands for any characters but `.`, `/` and `:`. Case is ignored.
bool matches_pattern(std::string_view pattern, std::string_view name);
/// For names that a stranger has chosen: short, and without characters that could disturb a log.
std::string printable_name(std::string_view name);

}  // namespace multiraft::security

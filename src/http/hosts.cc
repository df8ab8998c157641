#include "http/hosts.h"

#include <algorithm>
#include <utility>

#include "http/uri.h"

namespace multiraft::http {

/// A page that reads from its own origin without TLS sends neither Origin nor Sec-Fetch-Site. But a
/// browser always adds Accept-Language, and a page cannot remove it. The fetch() of Node.js adds it
/// too, together with a lone Sec-Fetch-Mode, which a page cannot set.
bool is_from_browser(const RequestHead& head) {
  return !head.origin.empty() || !head.sec_fetch_site.empty() ||
         (head.has_accept_language && !head.has_sec_fetch_mode);
}

bool admits_proxied_clients(const env::Network* network, const RequestHead& head) {
  return network == nullptr || std::ranges::all_of(head.proxied_hosts, [&](std::string_view host) {
           return network->admits_host(host);
         });
}

HostNames::HostNames(std::vector<std::string> names, UnknownHosts unknown,
                     std::function<bool(std::string_view)> is_alias, const env::Network* network)
    : unknown_(unknown),
      names_(std::move(names)),
      is_alias_(std::move(is_alias)),
      network_(network) {
  names_.emplace_back("localhost");
}

bool HostNames::is_own(std::string_view name) const {
  if (name.starts_with('[') || name.ends_with(".localhost") ||
      name.find_first_not_of("0123456789.") == std::string_view::npos) {
    return true;
  }
  if (name.ends_with('.')) name.remove_suffix(1);
  const auto matches = [name](const std::string& own) { return equals_ignoring_case(own, name); };
  return std::any_of(names_.begin(), names_.end(), matches) || (is_alias_ && is_alias_(name));
}

bool HostNames::allows(const RequestHead& head, bool is_tls) const {
  if (unknown_ == UnknownHosts::kAllowed) return true;
  const std::string_view name = host_without_port(head.host);
  if (unknown_ == UnknownHosts::kRefused) return is_own(name);
  const bool is_suspect = is_from_browser(head) || (unknown_ == UnknownHosts::kRefusedWithDomain &&
                                                    name.find('.') != std::string_view::npos);
  return is_tls || !is_suspect || is_own(name);
}

bool HostNames::is_cross_site(const RequestHead& head, bool is_tls) const {
  if (is_safe(head.method)) return false;
  if (head.sec_fetch_site.empty() && head.origin.empty()) return false;
  if (!head.sec_fetch_site.empty()) {
    if (head.sec_fetch_site == "none") return false;
    if (head.sec_fetch_site != "same-origin") return true;
  } else {
    const size_t scheme = head.origin.find("://");
    if (scheme == std::string_view::npos || head.origin.substr(scheme + 3) != head.host) {
      return true;
    }
  }
  // Nobody outside of this network can point a name without a domain to this node.
  const std::string_view name = host_without_port(head.host);
  return !is_tls && name.find('.') != std::string_view::npos && !is_own(name);
}

}  // namespace multiraft::http

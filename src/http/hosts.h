#pragma once
// Protects a node from web pages of other sites, which a browser in its network may have open.
// Every port that speaks HTTP/1.1 makes both checks before it reads a body.

#include <functional>
#include <string>
#include <string_view>
#include <vector>

#include "http/message.h"

namespace multiraft::http {

/// The names under which clients reach this node. Immutable.
class HostNames {
 public:
  /// `allowed`: from -allowed_hosts. If there are none, no request is refused for its Host.
  /// `is_alias` accepts further names, and may be null. It is called on the threads of requests.
  HostNames(std::string advertised, std::vector<std::string> allowed,
            std::function<bool(std::string_view)> is_alias = nullptr);

  /// False if the Host field has a name that somebody else may have pointed to this node.
  bool allows(std::string_view host) const;
  /// True if a browser reports that a page of another origin has caused this request, which may
  /// change something. Otherwise any page could write to a node in the reader's network; also one
  /// whose own host name resolves to the node's address by now. Programs other than browsers do
  /// not send these fields. `is_tls`: the browser has checked the name against the certificate.
  bool is_cross_site(const RequestHead& head, bool is_tls) const;

 private:
  /// True for an IP address, "localhost", and the names that the operator has given.
  bool is_own(std::string_view name) const;

  const bool refuses_others_;
  std::vector<std::string> names_;
  const std::function<bool(std::string_view)> is_alias_;
};

}  // namespace multiraft::http

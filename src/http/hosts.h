#pragma once
// Protects a node from web pages of other sites, which a browser in its network may have open.
// Every port that speaks HTTP/1.1 makes both checks before it reads a body.

#include <cstdint>
#include <functional>
#include <string>
#include <string_view>
#include <vector>

#include "env/network.h"
#include "http/message.h"

namespace multiraft::http {

/// Which requests are refused if their Host field has a name that the node does not know.
enum class UnknownHosts : uint8_t {
  kAllowed,            ///< None, because the node needs credentials.
  kRefusedToBrowsers,  ///< Those of browsers without TLS. Programs may use any service name.
  kRefusedWithDomain,  ///< Also all others without TLS, if the name has a domain.
  kRefused,            ///< All.
};

/// True if the request has the headers that a browser adds. Any other client can send them too.
bool is_from_browser(const RequestHead& head);

/// False if `network` serves only its own machine, and a proxy has named a client on another one.
/// A null network admits all.
bool admits_proxied_clients(const env::Network* network, const RequestHead& head);

/// The names under which clients reach this node. Immutable.
class HostNames {
 public:
  /// `is_alias` accepts further names, and may be null. It is called on the threads of requests.
  HostNames(std::vector<std::string> names, UnknownHosts unknown,
            std::function<bool(std::string_view)> is_alias = nullptr,
            const env::Network* network = nullptr);

  /// The network of the port, or null.
  const env::Network* network() const { return network_; }

  /// False if the Host field has a name that somebody else may have pointed to this node.
  bool allows(const RequestHead& head, bool is_tls) const;
  /// True if a browser reports that a page of another origin has caused this request, which may
  /// change something. Otherwise any page could write to a node in the reader's network; also one
  /// whose own host name resolves to the node's address by now. Programs other than browsers do
  /// not send these fields. `is_tls`: the browser has checked the name against the certificate.
  bool is_cross_site(const RequestHead& head, bool is_tls) const;

 private:
  /// True for an IP address, "localhost", and the names that the operator has given.
  bool is_own(std::string_view name) const;

  const UnknownHosts unknown_;
  std::vector<std::string> names_;
  const std::function<bool(std::string_view)> is_alias_;
  const env::Network* const network_;
};

}  // namespace multiraft::http

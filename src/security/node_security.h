#pragma once
// The security of one node: keeps the credentials of its security directory current, and provides
// the networks that use them.

#include <array>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <string>
#include <vector>

#include "env/env.h"
#include "multiraft/status.h"
#include "security/policy.h"
#include "security/trust_records.h"

namespace multiraft::security {

class TenantGate;

enum class Port : uint8_t {
  kRaft,  ///< Only nodes may connect. In strict mode plain connections are refused.
  kApi,   ///< Anybody may connect. Plain connections are handed out: see env::peer_of().
};

struct NodeSecurityOptions {
  std::string directory;  ///< Empty: Mode::kOff.
  std::string state_dir;  ///< Where revocations are saved. Empty: they are not.
  bool is_permissive = false;
  /// Names and addresses for a certificate that the node issues, besides those of loopback. Others
  /// than is_certificate_host() are left out.
  std::vector<std::string> hosts;
  /// If there are any, a node's certificate must have a name that matches one of these patterns.
  /// They are required if ca.crt has a CA that create_directory() or a rotation did not make.
  std::vector<std::string> peer_names;
  /// For each port: accepted connections whose handshake is not complete.
  size_t pending_connections_max = 256;
};

/// True for an IP address or a DNS name, whose first label may be `*`.
bool is_certificate_host(const std::string& host);

/// Thread-safe. Must outlive all that uses its environments.
class NodeSecurity : public Policy {
 public:
  /// Reads nothing yet. `env` must outlive the result and all of its connections.
  static std::unique_ptr<NodeSecurity> create(env::Environment& env, NodeSecurityOptions options);

  /// Reads the directory, and from then on looks for changes every second. Call it once, before any
  /// network is used. kInvalidArgument names a file and what is wrong with it.
  virtual Status start() = 0;
  /// Reads the directory soon. Bad files are reported, and leave the former ones in force.
  virtual void reload() = 0;
  /// Saves the records soon, and then enforces them. They must be at least as new as the registry
  /// was when this process started: the first call leads to Freshness::kConfirmed.
  /// `enforced` is called on another thread, unless a later call replaces the records before.
  virtual void follow_registry(RegistryTrust records, Task enforced) = 0;
  /// The same for keys that the node has learned of before it has the registry.
  virtual void add_revoked_keys(std::vector<std::string> keys, Task enforced) = 0;
  /// Begins or ends Freshness::kBehind. It takes effect at once, even if the disk hangs.
  virtual void set_behind(bool is_behind) = 0;
  /// Freshness::kBehind also begins at this time, unless it is extended.
  virtual void set_watched_until(env::MonotonicTime time) = 0;

  /// `env` with a network that listens as `port` does, and connects to that port of other nodes.
  /// With Mode::kOff the network is that of `env`.
  virtual std::unique_ptr<env::Environment> environment(Port port) = 0;
  /// Starts the thread `tls-NAME` for the ports of tenants. Not with Mode::kOff.
  virtual std::unique_ptr<TenantGate> start_tenant_gate(const std::string& name) = 0;

  // -- As of the files in force. Empty with Mode::kOff.
  /// The fingerprint of tls.crt. Empty if the node issues its own certificate.
  virtual std::string certificate_key() const = 0;
  /// Where the files contradict the registry, such as a CA that a store has too. These do not
  /// prevent a start, because only a running cluster can change its registry.
  virtual std::vector<std::string> conflicts() const = 0;
  virtual std::vector<std::array<unsigned char, 32>> gossip_keys() const = 0;
  /// The one that clients should send; empty if there is none, as in a node directory.
  virtual std::string admin_token() const = 0;
  /// What an operator must do soon: certificates that expire, files that were not accepted.
  virtual std::vector<std::string> problems() const = 0;
  /// In Prometheus text format.
  virtual std::string metrics() const = 0;
};

}  // namespace multiraft::security

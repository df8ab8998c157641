#pragma once
// The security of a simulated node, without TLS and without a security directory. The name of a
// machine on the network of the clients takes the place of its certificate.

#include <memory>
#include <string>
#include <string_view>

#include "cluster/controller.h"
#include "env/env.h"
#include "security/policy.h"

namespace multiraft::sim {

inline constexpr std::string_view kAdminToken = "the-admin-token";

/// The first label of a client's host name says what its handshake proves.
inline constexpr std::string_view kPlainIdentity = "plain";  ///< It does not use TLS.
inline constexpr std::string_view kTlsIdentity = "tls";      ///< It shows no certificate.
inline constexpr std::string_view kUserIdentity = "user-";   ///< The name of the user follows.

/// Wraps an accepted stream, so that env::peer_of() returns what the remote host name says. A name
/// with a single label is that of a node.
std::unique_ptr<env::Stream> with_identity(std::unique_ptr<env::Stream> stream);

/// The policy of one process in strict mode. It must outlive the node.
class SimSecurity final : public security::Policy {
 public:
  SimSecurity(env::Environment& env, std::string host);

  cluster::SecurityHooks hooks();

  security::Mode mode() const override { return security::Mode::kStrict; }
  bool is_admin_token(std::string_view token) const override { return token == kAdminToken; }
  uint64_t generation() const override { return 1; }
  security::Freshness freshness() const override;
  Status check_revocable(const std::string& fingerprint) const override;
  Status check_client_ca(std::string_view) const override { return Status::ok(); }
  std::string effect_of_client_ca(std::string_view, GroupId) const override { return {}; }

 private:
  const env::Clock& clock_;
  const std::string host_;
  const env::MonotonicTime isolated_at_;
  env::MonotonicTime watched_until_{INT64_MAX};
  bool is_confirmed_ = false;
  bool is_behind_ = false;
  /// A real node saves the records before it enforces them, so this waits while the disk hangs.
  const std::unique_ptr<env::Executor> files_;
};

}  // namespace multiraft::sim

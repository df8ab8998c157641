#pragma once
// What a node makes of the files of its security directory.

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "env/clock.h"
#include "multiraft/status.h"
#include "nodes/gossip/packet.h"
#include "security/certificates.h"
#include "security/directory.h"
#include "security/expiry.h"
#include "security/live_trust.h"
#include "security/tls_context.h"

namespace multiraft::security {

/// Never changes: new files make new credentials.
struct Credentials {
  std::shared_ptr<const TlsContext> raft_server;  ///< Accepts nodes.
  std::shared_ptr<const TlsContext> api_server;   ///< Accepts nodes, users and anonymous clients.
  std::shared_ptr<const TlsContext> node_client;  ///< Connects to either port of a node.
  /// Makes the context of a server that accepts only nodes and the clients of these authorities.
  std::function<Result<std::shared_ptr<const TlsContext>>(CaSet)> tenant_server;
  std::shared_ptr<const Issuers> issuers;
  std::vector<nodes::gossip::Key> gossip_keys;
  std::vector<std::string> admin_token_hashes;
  std::string admin_token;  ///< Empty in a node directory.
  std::vector<Expiry> expiries;
  /// When the node has issued its own certificate; nullopt for that of the operator.
  std::optional<int64_t> issued_at;

  /// True if the node should issue a new certificate.
  bool needs_renewal(int64_t now) const;
};

struct CredentialOptions {
  std::vector<std::string> hosts;       ///< For a certificate that the node issues.
  std::vector<std::string> peer_names;  ///< Patterns. Only our own CAs need none.
};

/// The files that make_credentials() looks at.
std::vector<std::string> credential_files();

/// kInvalidArgument names the file and the cause. The node's own certificate must pass the checks
/// that other nodes will make. The contexts judge peers by `trust`, into which the caller puts
/// the new issuers.
Result<std::shared_ptr<const Credentials>> make_credentials(
    const Files& files, const CredentialOptions& options,
    const std::shared_ptr<const LiveTrust>& trust);

/// The certificate in the file `certificates` to which the key in the file `key` belongs.
Result<Identity> find_authority(const Files& files, const std::string& certificates,
                                const std::string& key);
/// As nodes::gossip::parse_keys(), for Files::parse().
Result<std::vector<nodes::gossip::Key>> parse_gossip_keys(std::string_view text);

}  // namespace multiraft::security

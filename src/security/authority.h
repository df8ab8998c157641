#pragma once
// Creates security directories and issues client certificates. No server is involved.
// Each file is replaced atomically, and only its owner can read it.

#include <cstdint>
#include <string>

#include "env/env.h"
#include "multiraft/status.h"

namespace multiraft::security {

/// Creates the authorities, a gossip key and an admin token. kAlreadyExists unless `directory` is
/// missing or empty.
Status create_directory(env::Environment& env, const std::string& directory);

/// Creates only an authority of clients, for one store. issue_client_certificate() works with such
/// a directory. kAlreadyExists unless it is missing or empty.
Status create_tenant_directory(env::Environment& env, const std::string& directory);

struct ClientCertificateRequest {
  std::string user;
  std::string folder;  ///< Gets USER.crt and USER.key; created if it is missing.
  int64_t days = 0;
};
/// Returns when the certificate expires, as text.
Result<std::string> issue_client_certificate(env::Environment& env, const std::string& directory,
                                             const ClientCertificateRequest& request);

}  // namespace multiraft::security

#pragma once
// What an operator does with a security directory: `multiraftctl security`. No server is involved.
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

/// A rotation replaces the authority of nodes (if there is a ca.key), the gossip key and the admin
/// token. Nodes work together as long as all their files are from two neighbouring steps.
enum class RotationStep : uint8_t {
  kTrustNew = 1,  ///< The new ones are accepted besides the old ones.
  kUseNew = 2,    ///< The new ones are used, and the old ones still accepted.
  kDropOld = 3,
};
Result<RotationStep> next_rotation_step(env::FileSystem& fs, const std::string& directory);
/// Takes the next step. If it is interrupted, the files stay usable and it can be repeated.
Status take_rotation_step(env::Environment& env, const std::string& directory);

}  // namespace multiraft::security

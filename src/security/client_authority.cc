#include "security/client_authority.h"

#include "security/certificates.h"

namespace multiraft::security {

Status check_client_authority(std::string_view pem) {
  // Settings are shown and backed up, so a key in them would be a secret no longer.
  if (pem.find("PRIVATE KEY-----") != std::string_view::npos) {
    return {StatusCode::kInvalidArgument, "contains a private key; give only certificates"};
  }
  return parse_certificates(pem).status();
}

}  // namespace multiraft::security

#pragma once
// The credentials for S3, and the formats in which they arrive. No error contains any part of them.

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "multiraft/status.h"

namespace multiraft::s3 {

struct Credentials {
  std::string access_key_id;
  std::string secret_access_key;
  std::string session_token;            ///< Empty unless they are temporary.
  std::optional<int64_t> expires_ns{};  ///< Since 1970, if the issuer names a time.

  friend bool operator==(const Credentials&, const Credentials&) = default;
};

/// Refuses credentials that do not fit into HTTP headers.
Status check_credentials(const Credentials& credentials);

struct Profile {
  Credentials keys;
  std::string process;  ///< The command of credential_process. Empty if the profile has keys.
  std::string region{};
  std::string ca_bundle{};
  /// The name of a setting that chooses another server than the default one, or "".
  std::string endpoint_setting{};
  bool ignores_endpoint_variables = false;  ///< As ignore_configured_endpoint_urls.
};
/// Reads a profile in the format of ~/.aws/credentials or ~/.aws/config. Lines before the first
/// section belong to the profile "default". Refuses a profile that gets its identity in a way that
/// is not supported, such as role_arn.
Result<Profile> parse_profile(std::string_view file, std::string_view name);

enum class Issuer : uint8_t { kProcess, kContainer, kSts };
/// Reads the output of a credential_process, or the response of a container's agent or of STS.
Result<Credentials> parse_issued_credentials(std::string_view text, Issuer issuer);

}  // namespace multiraft::s3

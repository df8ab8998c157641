#pragma once
// The role of a pod in EKS or of a task in ECS. Only variables select it; nothing is probed.

#include <optional>
#include <string>

#include "backup/s3/credentials.h"
#include "backup/s3/s3.h"

namespace multiraft::s3 {

class Transfers;

struct Role {
  std::string name;  ///< For messages.
  std::string url;
  /// For a web identity, the request to STS up to its token. Empty for a container's endpoint.
  std::string form{};
  /// It is read for each request, because the platform replaces it. It may be empty.
  std::string token_file{};
  std::string token{};  ///< Used if there is no file. It may be empty.
};

/// Empty if no variable names a role. Makes no request.
Result<std::optional<Role>> find_role(const Options& options, const std::string& region);

/// Makes one request. Returns kUnavailable if a retry may help. No error contains the token.
Result<Credentials> assume_role(const Role& role, env::FileSystem& fs, Transfers& transfers);

}  // namespace multiraft::s3

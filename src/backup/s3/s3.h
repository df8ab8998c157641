#pragma once
// A storage for backups under a prefix of a bucket, in Amazon S3 or a compatible service.

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "backup/storage/parts.h"
#include "backup/storage/storage.h"

namespace multiraft::s3 {

struct Options {
  std::string url;  ///< s3://BUCKET/PREFIX
  /// These three take precedence over the variables, unless they are empty.
  std::string endpoint{};
  std::string region{};
  std::string credentials_file{};
  /// Reads the versions that the objects had at this time since 1970, and refuses all changes.
  std::optional<int64_t> as_of_ns{};
  /// Returns the value of an environment variable, or "". Only open_bucket() calls it.
  std::function<std::string(const std::string& name)> variable;
  /// Returns the output of a credential_process. Any thread may call it. Null refuses such
  /// profiles.
  std::function<Result<std::string>(const std::string& command)> run_command{};

  storage::PartOptions parts{};
  /// An attempt fails if it makes no progress for this long.
  int64_t stall_ns = 20 * env::kSecond;
  /// A request is not retried after it has failed for this long.
  int64_t retry_ns = 60 * env::kSecond;
};

bool is_s3_url(std::string_view location);

/// Checks the settings, but makes no request and runs no command. kInvalidArgument says which
/// setting is wrong. The storage returns kInvalidArgument for a missing bucket or a wrong region,
/// and kIoError if the service refuses a request. `env` outlives the result.
Result<std::unique_ptr<storage::Storage>> open_bucket(env::Environment& env,
                                                      const Options& options);

}  // namespace multiraft::s3

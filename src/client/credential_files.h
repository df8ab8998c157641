#pragma once
// The files with a client's CA, token, certificate and key. A rotation replaces them while the
// client runs.

#include <map>
#include <memory>
#include <string>

#include "base/mutex.h"
#include "env/env.h"
#include "multiraft/client.h"

namespace multiraft::security {
class ClientNetwork;
}  // namespace multiraft::security

namespace multiraft::client {

/// Thread-safe. While a file is missing or invalid, as during its replacement, the last valid
/// contents stay in use. A pipe is read only once.
class CredentialFiles {
 public:
  struct Loaded {
    /// Connects by TLS. It is a new object whenever the CA, the certificate or the key has changed.
    std::shared_ptr<security::ClientNetwork> tls;
    std::string token;  ///< Empty if there is no token file.

    friend bool operator==(const Loaded&, const Loaded&) = default;
  };

  /// Reads the files that `options` names. `env` must outlive the result. kInvalidArgument names a
  /// file and its fault.
  static Result<std::shared_ptr<CredentialFiles>> open(env::Environment& env,
                                                       const Options& options);

  /// Checks the files for changes if that was not done in the last second.
  Loaded current();
  /// Checks them now.
  Loaded reload();

 private:
  struct Content {
    std::string bytes;
    bool is_pipe = false;
  };

  CredentialFiles(env::Environment& env, Options options);
  Status load() MR_REQUIRES(mutex_);
  Status load_token() MR_REQUIRES(mutex_);
  Status load_tls() MR_REQUIRES(mutex_);
  Status read(const std::string& path) MR_REQUIRES(mutex_);

  env::Environment& env_;
  const Options options_;
  Mutex mutex_;
  std::map<std::string, Content> contents_ MR_GUARDED_BY(mutex_);  ///< By path, as last read.
  /// The contents from which loaded_.tls was made, by path.
  std::map<std::string, std::string> tls_contents_ MR_GUARDED_BY(mutex_);
  Loaded loaded_ MR_GUARDED_BY(mutex_);
  env::MonotonicTime checked_at_ MR_GUARDED_BY(mutex_);
};

}  // namespace multiraft::client

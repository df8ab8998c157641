#pragma once
// Chooses where the credentials come from, and renews them before they expire.

#include <functional>
#include <memory>
#include <optional>
#include <string>

#include "backup/s3/credentials.h"
#include "backup/s3/s3.h"
#include "base/mutex.h"

namespace multiraft::s3 {

class Transfers;

struct CredentialOrigin {
  enum class Kind : uint8_t {
    kVariables,
    kFile,      ///< Another program may renew it.
    kProvider,  ///< A command or a service, which issues credentials on request.
  };
  Kind kind = Kind::kVariables;
  std::string name;  ///< For messages.
  /// Blocks. It returns kUnavailable if a retry may help.
  std::function<Result<Credentials>()> fetch;
};

struct SelectedProfile {
  std::string path;
  std::string name;
  Profile settings;
};

/// Reads the profile that the options select. Nullopt if the credentials are not in a file.
Result<std::optional<SelectedProfile>> select_profile(env::FileSystem& fs, const Options& options);

/// Returns options in which the profile supplies what no flag and no variable sets. Refuses a
/// profile that would choose another server.
Result<Options> apply_profile(const Options& options,
                              const std::optional<SelectedProfile>& profile);

/// Checks the settings, but makes no request and runs no command. `fs` and `transfers` outlive the
/// result.
Result<CredentialOrigin> choose_credentials(env::FileSystem& fs, Transfers& transfers,
                                            const Options& options, const std::string& region,
                                            const std::optional<SelectedProfile>& profile);

/// Thread-safe. One fetch serves all threads that wait for it.
class CredentialSource {
 public:
  /// `env` outlives it.
  CredentialSource(env::Environment& env, CredentialOrigin origin)
      : env_(env), origin_(std::move(origin)) {}
  /// Waits for a renewal that is in progress.
  ~CredentialSource();

  /// Blocks for a fetch at first, and once the credentials have expired. After half of their
  /// lifetime, another thread renews them. It fails only if it has never had any, because S3 is the
  /// judge of whether the old ones are still valid.
  Result<Credentials> current();
  /// Fetches the credentials at once, unless others have already replaced the rejected ones.
  Result<Credentials> replace(const Credentials& rejected);
  const CredentialOrigin& origin() const { return origin_; }

 private:
  /// `seen_fetches` is the value of `fetches_` with which the caller has decided to fetch.
  Result<Credentials> fetch(uint64_t seen_fetches);
  void start_renewal() MR_REQUIRES(mutex_);

  env::Environment& env_;
  const CredentialOrigin origin_;
  Mutex fetch_mutex_;  ///< Held during a fetch, and taken before `mutex_`.
  Mutex mutex_;
  std::optional<Credentials> current_ MR_GUARDED_BY(mutex_);
  env::MonotonicTime renew_at_ MR_GUARDED_BY(mutex_);
  /// Empty if their lifetime is unknown, as when the clock is ahead of the provider's.
  std::optional<env::MonotonicTime> expires_at_ MR_GUARDED_BY(mutex_);
  bool is_renewing_ MR_GUARDED_BY(mutex_) = false;
  std::unique_ptr<env::Executor> renewer_ MR_GUARDED_BY(mutex_);  ///< Null until the first renewal.
  uint64_t fetches_ MR_GUARDED_BY(mutex_) = 0;
  Status last_failure_ MR_GUARDED_BY(mutex_);  ///< Ok if the last fetch has succeeded.
};

}  // namespace multiraft::s3

#pragma once
// The credentials for S3. They come from AWS_* variables or from a file that the user names, and
// from nowhere else. No error contains any part of them.

#include <memory>
#include <string>
#include <string_view>
#include <utility>

#include "base/mutex.h"
#include "s3/s3.h"

namespace multiraft::s3 {

struct Credentials {
  std::string access_key_id;
  std::string secret_access_key;
  std::string session_token;  ///< Empty unless they are temporary.

  friend bool operator==(const Credentials&, const Credentials&) = default;
};

/// Reads a profile in the format of ~/.aws/credentials. Lines before the first section belong to
/// the profile "default".
Result<Credentials> parse_credentials(std::string_view file, std::string_view profile);

/// Thread-safe.
class CredentialSource {
 public:
  /// `fs` outlives the result.
  static Result<std::unique_ptr<CredentialSource>> open(env::FileSystem& fs,
                                                        const Options& options);
  CredentialSource(env::FileSystem& fs, std::string path, std::string profile,
                   Credentials credentials)
      : fs_(fs),
        path_(std::move(path)),
        profile_(std::move(profile)),
        current_(std::move(credentials)) {}

  Credentials current() const;
  /// Reads the file again, if there is one. An unreadable file leaves the credentials as they are,
  /// because the program that renews them may be writing it.
  void reload();
  /// Empty if the credentials come from variables.
  const std::string& path() const { return path_; }

 private:
  env::FileSystem& fs_;
  const std::string path_;
  const std::string profile_;
  mutable Mutex mutex_;
  Credentials current_ MR_GUARDED_BY(mutex_);
};

}  // namespace multiraft::s3

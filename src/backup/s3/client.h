#pragma once
// The requests of the S3 protocol, with retries and with errors that say what to do.

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "backup/s3/address.h"
#include "backup/s3/credential_source.h"
#include "backup/s3/responses.h"
#include "backup/s3/transfer.h"

namespace multiraft::s3 {

struct RetryLimits {
  uint32_t attempts = 10;
  int64_t duration_ns = 0;
};

/// Thread-safe, and all calls block. Each request may be retried, because repeating it has no
/// further effect. Keys include the prefix.
class Client {
 public:
  static Result<std::unique_ptr<Client>> open(env::Environment& env, const Options& given);
  /// `credentials` may use `transfers`.
  Client(env::Environment& env, Address address, CredentialOrigin credentials,
         std::unique_ptr<Transfers> transfers, RetryLimits limits);

  Status put(const std::string& key, std::string_view body);
  /// After an interruption, it continues with the next byte of the same version of the object.
  /// An empty `version_id` means the current version.
  Status get(const std::string& key, storage::ByteSink sink, const std::string& version_id = "");
  Status remove(const std::string& key);
  /// Removes at most 1,000 objects, in one request if the service supports that.
  Status remove_many(const std::vector<std::string>& keys);
  /// `token` is empty for the first page. Unless `is_recursive`, keys are grouped at "/".
  Result<ListPage> list(const std::string& prefix, const std::string& token, bool is_recursive);
  /// `after` is empty for the first page.
  Result<VersionPage> list_versions(const std::string& prefix, const VersionMarker& after);

  const Address& address() const { return address_; }
  std::string describe(const std::string& key) const;

 private:
  struct Attempt {
    Credentials credentials;
    bool& was_renewed;  ///< A rejection of this request has already led to new credentials.
    Transfer transfer{};
    std::string body{};  ///< Unless it is the content of an object.
    bool has_progress = false;
  };
  struct Download;

  /// Runs `once` until it returns something other than kUnavailable, or a limit is reached.
  Status retry(const std::string& action, absl::FunctionRef<Status(Attempt&)> once);
  Status send(const HttpRequest& request, Attempt& attempt, BodySink sink);
  /// Sends a request whose response is small, and fails if that response is an error.
  Status exchange(const HttpRequest& request, Attempt& attempt);
  bool has_content(const std::string& key, std::string_view content);
  Status continue_download(Download& download, Attempt& attempt);
  Status refusal(const Attempt& attempt, const ErrorBody& error);
  Status rejected_credentials(const Attempt& attempt, const ErrorBody& error,
                              const std::string& text);
  std::string clock_advice(const ResponseHead& head) const;

  env::Environment& env_;
  const Address address_;
  const std::unique_ptr<Transfers> transfers_;
  CredentialSource credentials_;
  const RetryLimits limits_;
};

}  // namespace multiraft::s3

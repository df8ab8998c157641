#pragma once
// One signed HTTP request, sent once.

#include <absl/functional/function_ref.h>

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "base/mutex.h"
#include "s3/credentials.h"
#include "s3/curl_library.h"

namespace multiraft::s3 {

enum class Method : uint8_t { kGet, kPut, kPost, kDelete };

struct HttpRequest {
  Method method = Method::kGet;
  std::string url;
  std::string_view body{};
  std::vector<std::string> headers{};  ///< "name: value"
};

/// The headers that this module needs. Missing ones are empty.
struct ResponseHead {
  int status = 0;
  std::string etag;
  std::string content_range;
  std::string date;
  std::string retry_after;
  std::string bucket_region;
};

/// Receives the body in pieces. Returning false ends the transfer.
using BodySink = absl::FunctionRef<bool(std::string_view)>;

struct TransferOptions {
  std::string region;
  std::string ca_bundle;  ///< Empty for the CAs of the system.
  int64_t stall_ns = 0;
};

/// Keeps connections open between requests. Thread-safe. It never follows a redirect.
class Transfers {
 public:
  Transfers(const CurlLibrary& curl, TransferOptions options);
  Transfers(const Transfers&) = delete;
  Transfers& operator=(const Transfers&) = delete;
  ~Transfers();

  /// Fills `head` before the first call of `sink`, and succeeds if a complete response has arrived,
  /// whatever its status. Returns kUnavailable if a retry may help, and kCancelled if `sink` has
  /// ended the transfer.
  Status perform(const HttpRequest& request, const Credentials& credentials, ResponseHead& head,
                 BodySink sink);

 private:
  CURL* take_handle();
  void return_handle(CURL* handle);
  Status failure_of(CURLcode code, const std::string& details) const;

  const CurlLibrary& curl_;
  const TransferOptions options_;
  Mutex mutex_;
  std::vector<CURL*> idle_ MR_GUARDED_BY(mutex_);  ///< Each has its own connection.
};

}  // namespace multiraft::s3

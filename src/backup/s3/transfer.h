#pragma once
// One HTTP request, sent once.

#include <absl/functional/function_ref.h>

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "backup/s3/curl_library.h"
#include "backup/s3/request.h"
#include "base/mutex.h"
#include "env/clock.h"

namespace multiraft::s3 {

/// The headers that this module needs. Missing ones are empty.
struct ResponseHead {
  int status = 0;
  std::string etag;
  std::string content_range;
  std::string date;
  std::string retry_after;
  std::string bucket_region;
};

/// What a transfer reports, also if it fails.
struct Transfer {
  ResponseHead head;
  int64_t upload_ns = 0;  ///< From the first to the last progress in sending the body.
};

/// Receives the body in pieces. Returning false ends the transfer.
using BodySink = absl::FunctionRef<bool(std::string_view)>;

struct TransferOptions {
  std::string ca_bundle;  ///< Empty for the CAs of the system.
  int64_t stall_ns = 0;
};

/// Keeps connections open between requests. Thread-safe. It never follows a redirect.
class Transfers {
 public:
  /// `clock` outlives it.
  Transfers(const CurlLibrary& curl, const env::Clock& clock, TransferOptions options);
  Transfers(const Transfers&) = delete;
  Transfers& operator=(const Transfers&) = delete;
  ~Transfers();

  /// Fills the head before the first call of `sink`, and succeeds if a complete response has
  /// arrived, whatever its status. Only the time without progress is limited. Returns kUnavailable
  /// if a retry may help, and kCancelled if `sink` has ended the transfer.
  Status perform(const HttpRequest& request, Transfer& transfer, BodySink sink);

 private:
  CURL* take_handle();
  void return_handle(CURL* handle);
  Status failure_of(CURLcode code, const std::string& details) const;

  const CurlLibrary& curl_;
  const env::Clock& clock_;
  const TransferOptions options_;
  Mutex mutex_;
  std::vector<CURL*> idle_ MR_GUARDED_BY(mutex_);  ///< Each has its own connection.
};

}  // namespace multiraft::s3

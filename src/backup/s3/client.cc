#include "backup/s3/client.h"

#include <absl/strings/numbers.h>
#include <absl/strings/str_cat.h>
#include <absl/time/time.h>

#include <algorithm>
#include <array>
#include <chrono>
#include <cstdlib>
#include <utility>

#include "backup/s3/signature.h"
#include "base/backoff.h"
#include "base/mutex.h"
#include "base/prng.h"

namespace multiraft::s3 {
namespace {

constexpr int64_t kFirstPauseNs = 100 * env::kMillisecond;
constexpr int64_t kLongestPauseNs = 10 * env::kSecond;
/// A page has 1,000 keys of at most 1,024 bytes, each of which XML may turn into six.
constexpr size_t kResponseBytesMax = size_t{8} << 20;

constexpr std::array<std::string_view, 9> kTemporaryCodes = {
    "BadDigest",        "IncompleteBody",  "InternalError",
    "OperationAborted", "RequestTimeout",  "ServiceUnavailable",
    "SlowDown",         "TooManyRequests", "XAmzContentSHA256Mismatch"};

/// These may have the status 403, although the credentials are right.
constexpr std::array<std::string_view, 3> kPolicyCodes = {"ObjectLockedByBucketPolicy",
                                                          "QuotaExceeded", "RetentionPolicyNotMet"};

bool is_temporary(int status, std::string_view code) {
  return status == 408 || status == 429 || (status >= 500 && status != 501) ||
         std::ranges::find(kTemporaryCodes, code) != kTemporaryCodes.end();
}

std::string sanitized(const std::string& text, const Credentials& credentials) {
  return quotable(
      text, {credentials.access_key_id, credentials.secret_access_key, credentials.session_token});
}

bool collect_response(std::string& body, std::string_view bytes) {
  if (bytes.size() > kResponseBytesMax - body.size()) return false;
  body.append(bytes);
  return true;
}

Status not_from_s3(const std::string& what) {
  return {StatusCode::kIoError,
          "the response " + what + "; check that the endpoint is the S3 API of the service"};
}

Status too_large_for_proxy(size_t bytes) {
  return {StatusCode::kIoError,
          absl::StrCat("HTTP 413: the service, or a proxy before it, refuses a body of ", bytes,
                       " bytes as too large. Raise its limit to at least ",
                       storage::PartOptions().part_bytes >> 20,
                       " MiB; in nginx, that is client_max_body_size")};
}

void pause_for(int64_t duration_ns) {
  Mutex mutex;
  const MutexLock lock(mutex);
  Condition().wait_for(mutex, std::chrono::nanoseconds(duration_ns), [] { return false; });
}

int64_t requested_pause_ns(const ResponseHead& head) {
  uint32_t seconds = 0;
  return absl::SimpleAtoi(head.retry_after, &seconds) ? seconds * env::kSecond : 0;
}

}  // namespace

/// What survives the attempts to read one object.
struct Client::Download {
  std::string url;
  std::string name;  ///< For messages.
  storage::ByteSink sink;
  uint64_t delivered = 0;
  std::string etag{};
  Status final_error{};  ///< From the sink, or another one that must not be retried.

  /// Checks a response with content, and returns how many of its bytes are already delivered.
  uint64_t begin(const ResponseHead& head) {
    if (delivered == 0) etag = head.etag;
    if (head.etag != etag) {
      final_error = {StatusCode::kUnavailable, name + " was replaced while it was being read"};
    } else if (head.status == 206 &&
               !head.content_range.starts_with(absl::StrCat("bytes ", delivered, "-"))) {
      final_error = {StatusCode::kIoError, name + ": the service has sent another range of bytes"};
    }
    // A server may ignore the header Range.
    return head.status == 206 ? 0 : delivered;
  }
};

Result<std::unique_ptr<Client>> Client::open(env::Environment& env, const Options& given) {
  const auto profile = select_profile(env.file_system(), given);
  if (!profile) return profile.status();
  const Result<Options> applied = apply_profile(given, *profile);
  if (!applied) return applied.status();
  const Options& options = *applied;
  auto address = resolve_address(options);
  if (!address) return address.status();
  RetryLimits limits{.duration_ns = options.retry_ns};
  if (const std::string attempts = options.variable("AWS_MAX_ATTEMPTS"); !attempts.empty()) {
    if (!absl::SimpleAtoi(attempts, &limits.attempts) || limits.attempts == 0) {
      return Status(StatusCode::kInvalidArgument, "AWS_MAX_ATTEMPTS must be a positive number");
    }
  }
  const std::string ca_bundle = options.variable("AWS_CA_BUNDLE");
  if (!ca_bundle.empty()) {
    if (const auto file = env.file_system().open(ca_bundle, env::OpenMode::kRead); !file) {
      return Status(StatusCode::kInvalidArgument,
                    "AWS_CA_BUNDLE or the profile's ca_bundle: " + file.status().message());
    }
  }
  const Result<CurlLibrary>& curl = curl_library();
  if (!curl) return curl.status();
  auto transfers =
      std::make_unique<Transfers>(*curl, env.clock(), TransferOptions{ca_bundle, options.stall_ns});
  auto credentials =
      choose_credentials(env.file_system(), *transfers, options, address->region, *profile);
  if (!credentials) return credentials.status();
  return std::make_unique<Client>(env, std::move(*address), std::move(*credentials),
                                  std::move(transfers), limits);
}

Client::Client(env::Environment& env, Address address, CredentialOrigin credentials,
               std::unique_ptr<Transfers> transfers, RetryLimits limits)
    : env_(env),
      address_(std::move(address)),
      transfers_(std::move(transfers)),
      credentials_(env, std::move(credentials)),
      limits_(limits) {}

Status Client::put(const std::string& key, std::string_view body) {
  HttpRequest request{Method::kPut, address_.url_of(key, {}), body};
  add_content_md5(request);
  uint32_t attempts = 0;
  Status status = retry("write " + describe(key), [&](Attempt& attempt) {
    ++attempts;
    Status exchanged = exchange(request, attempt);
    // A proxy may close the connection after this response, while the body is still being sent.
    if (attempt.transfer.head.status == 413) return too_large_for_proxy(body.size());
    if (!exchanged) return exchanged;
    // The web console of a service may return 200 for anything, without storing it.
    return attempt.transfer.head.etag.empty() ? not_from_s3("has no ETag") : Status::ok();
  });
  // If only the response to an earlier attempt was lost, a write-once bucket refuses the retry.
  const bool may_be_stored = status.code() == StatusCode::kIoError && attempts > 1;
  return may_be_stored && has_content(key, body) ? Status::ok() : status;
}

bool Client::has_content(const std::string& key, std::string_view content) {
  const Status read = get(key, [&](std::string_view bytes) {
    if (!content.starts_with(bytes)) return Status(StatusCode::kConflict, "it differs");
    content.remove_prefix(bytes.size());
    return Status::ok();
  });
  return read && content.empty();
}

Status Client::get(const std::string& key, storage::ByteSink sink, const std::string& version_id) {
  Query query;
  if (!version_id.empty()) query["versionId"] = version_id;
  Download download{address_.url_of(key, query), describe(key), sink};
  MR_RETURN_IF_ERROR(retry("read " + describe(key),
                           [&](Attempt& attempt) { return continue_download(download, attempt); }));
  return download.final_error;
}

Status Client::continue_download(Download& download, Attempt& attempt) {
  HttpRequest request{Method::kGet, download.url};
  if (download.delivered > 0) {
    request.headers["range"] = absl::StrCat("bytes=", download.delivered, "-");
  }
  const ResponseHead& head = attempt.transfer.head;
  // An object has an ETag, unlike an error that is sent with the status 200.
  const auto is_content = [&] {
    return (head.status == 200 || head.status == 206) && !head.etag.empty();
  };
  std::optional<uint64_t> repeated;
  const Status status = send(request, attempt, [&](std::string_view bytes) {
    if (!is_content()) return collect_response(attempt.body, bytes);
    if (!repeated) repeated = download.begin(head);
    const uint64_t skipped = std::min<uint64_t>(*repeated, bytes.size());
    *repeated -= skipped;
    bytes.remove_prefix(skipped);
    if (download.final_error && !bytes.empty()) {
      download.delivered += bytes.size();
      attempt.has_progress = true;
      download.final_error = download.sink(bytes);
    }
    return download.final_error.is_ok();
  });
  if (status && is_content() && !repeated) (void)download.begin(head);
  if (!download.final_error) return Status::ok();
  if (status.code() == StatusCode::kCancelled) return not_from_s3("is too large");
  if (!status || is_content()) return status;
  const std::optional<ErrorBody> error = parse_error_body(attempt.body);
  if (!error && head.status / 100 == 2) return not_from_s3("has no ETag");
  return refusal(attempt, error.value_or(ErrorBody()));
}

Status Client::remove(const std::string& key) {
  const HttpRequest request{Method::kDelete, address_.url_of(key, {})};
  const Status status = retry("remove " + describe(key),
                              [&](Attempt& attempt) { return exchange(request, attempt); });
  return status.code() == StatusCode::kNotFound ? Status::ok() : status;
}

Status Client::remove_many(const std::vector<std::string>& keys) {
  if (keys.empty()) return Status::ok();
  const std::string body = encode_deletion(keys);
  HttpRequest request{Method::kPost, address_.url_of("", {{"delete", ""}}), body};
  add_content_md5(request);
  bool is_complete = false;
  Status status = retry("remove " + describe(keys.front()), [&](Attempt& attempt) {
    MR_RETURN_IF_ERROR(exchange(request, attempt));
    is_complete = is_complete_deletion(attempt.body);
    return Status::ok();
  });
  if (is_complete || status.code() == StatusCode::kUnavailable) return status;
  // Not every service has DeleteObjects. Single requests also tell which object fails, and why.
  for (const std::string& key : keys) MR_RETURN_IF_ERROR(remove(key));
  return Status::ok();
}

Result<ListPage> Client::list(const std::string& prefix, const std::string& token,
                              bool is_recursive) {
  Query query = {{"list-type", "2"}, {"prefix", prefix}};
  if (!is_recursive) query["delimiter"] = "/";
  if (!token.empty()) query["continuation-token"] = token;
  const HttpRequest request{Method::kGet, address_.url_of("", query)};
  Result<ListPage> page = ListPage();
  const Status status = retry("list " + describe(prefix), [&](Attempt& attempt) {
    MR_RETURN_IF_ERROR(exchange(request, attempt));
    page = parse_list_page(attempt.body);
    return page.status();
  });
  // The server has taken the bucket for a key, so the endpoint already names a bucket.
  if (status.code() == StatusCode::kNotFound) {
    return Status(StatusCode::kInvalidArgument,
                  status.message() + "; give the S3 endpoint without the name of the bucket");
  }
  MR_RETURN_IF_ERROR(status);
  return page;
}

Result<VersionPage> Client::list_versions(const std::string& prefix, const VersionMarker& after) {
  Query query = {{"versions", ""}, {"prefix", prefix}};
  if (!after.key.empty()) query["key-marker"] = after.key;
  if (!after.id.empty()) query["version-id-marker"] = after.id;
  const HttpRequest request{Method::kGet, address_.url_of("", query)};
  Result<VersionPage> page = VersionPage();
  const Status status = retry("list the versions in " + describe(prefix), [&](Attempt& attempt) {
    MR_RETURN_IF_ERROR(exchange(request, attempt));
    page = parse_version_page(attempt.body);
    return page.status();
  });
  // Callers take kNotFound for a file that is absent.
  if (status.code() == StatusCode::kNotFound) return Status(StatusCode::kIoError, status.message());
  MR_RETURN_IF_ERROR(status);
  return page;
}

std::string Client::describe(const std::string& key) const {
  return "s3://" + address_.bucket + (key.empty() ? "" : "/") + key;
}

Status Client::retry(const std::string& action, absl::FunctionRef<Status(Attempt&)> once) {
  Prng random(env_.random_u64());
  Backoff backoff(kFirstPauseNs, kLongestPauseNs);
  env::MonotonicTime deadline = env_.clock().now() + limits_.duration_ns;
  bool was_renewed = false;
  for (uint32_t failures = 1;; ++failures) {
    const Result<Credentials> credentials = credentials_.current();
    Attempt attempt{credentials ? *credentials : Credentials(), was_renewed};
    const Status status = credentials ? once(attempt) : credentials.status();
    if (status) return Status::ok();
    if (attempt.has_progress) {
      // A large object may be interrupted any number of times, as long as the download advances.
      failures = 1;
      backoff.reset();
      deadline = env_.clock().now() + limits_.duration_ns;
    }
    // On a slow link, one upload takes longer than the limit, and must still be retried.
    deadline = deadline + attempt.transfer.upload_ns;
    const std::string message = "cannot " + action + ": " + status.message();
    if (status.code() != StatusCode::kUnavailable) return {status.code(), message};
    const int64_t left_ns = deadline - env_.clock().now();
    if (failures >= limits_.attempts || left_ns <= 0) {
      return {status.code(),
              absl::StrCat(message, " (", failures, failures == 1 ? " attempt)" : " attempts)")};
    }
    pause_for(std::min(
        left_ns, std::max(backoff.next_ns(random), requested_pause_ns(attempt.transfer.head))));
  }
}

Status Client::send(const HttpRequest& request, Attempt& attempt, BodySink sink) {
  return transfers_->perform(
      sign(request, attempt.credentials, address_.region, env_.clock().wall_ns()), attempt.transfer,
      sink);
}

Status Client::exchange(const HttpRequest& request, Attempt& attempt) {
  Status status = send(request, attempt, [&](std::string_view bytes) {
    return collect_response(attempt.body, bytes);
  });
  if (status.code() == StatusCode::kCancelled) return not_from_s3("is too large");
  if (!status) return status;
  // S3 may report an error in the body after it has sent the status 200.
  const std::optional<ErrorBody> error = parse_error_body(attempt.body);
  if (!error && attempt.transfer.head.status / 100 == 2) return Status::ok();
  return refusal(attempt, error.value_or(ErrorBody()));
}

Status Client::refusal(const Attempt& attempt, const ErrorBody& error) {
  const int status = attempt.transfer.head.status;
  std::string text = absl::StrCat("HTTP ", status);
  if (!error.code.empty()) text += " " + error.code;
  if (!error.message.empty()) text += ": " + error.message;
  text = sanitized(text, attempt.credentials);
  const std::string region =
      sanitized(error.region.empty() ? attempt.transfer.head.bucket_region : error.region,
                attempt.credentials);

  if (error.code == "NoSuchKey") return {StatusCode::kNotFound, "there is no such object"};
  if (error.code == "NoSuchVersion") {
    return {StatusCode::kIoError, text + ". Suspend the lifecycle rule that expires old versions"};
  }
  if (error.code == "NoSuchBucket") {
    return {StatusCode::kInvalidArgument,
            "the bucket does not exist; create it, or check its name and the S3 endpoint"};
  }
  if (is_temporary(status, error.code)) return {StatusCode::kUnavailable, text};
  if (!region.empty() && region != address_.region &&
      (status / 100 == 3 || error.code == "AuthorizationHeaderMalformed")) {
    return {StatusCode::kInvalidArgument, "the bucket is in the region " + region + ", not in " +
                                              address_.region + "; give --s3-region " + region};
  }
  if (status / 100 == 3) {
    return {StatusCode::kInvalidArgument,
            text + ". Redirects are not followed; check --s3-endpoint and --s3-region"};
  }
  if (error.code == "RequestTimeTooSkewed") {
    return {StatusCode::kIoError, text + ". " + clock_advice(attempt.transfer.head)};
  }
  if (std::ranges::find(kPolicyCodes, error.code) != kPolicyCodes.end()) {
    return {StatusCode::kIoError, text + ". Check the quota and the locks of the bucket"};
  }
  if (status == 401 || status == 403 || error.code.find("Token") != std::string::npos) {
    return rejected_credentials(attempt, error, text);
  }
  if (error.code.empty()) return not_from_s3("is " + text + " without an S3 error");
  return {StatusCode::kIoError, text};
}

Status Client::rejected_credentials(const Attempt& attempt, const ErrorBody& error,
                                    const std::string& text) {
  using Kind = CredentialOrigin::Kind;
  const CredentialOrigin& origin = credentials_.origin();
  const bool is_expired = error.code == "ExpiredToken" || error.code == "TokenRefreshRequired";
  // Some services report expired credentials as unknown ones, so any rejection gets new ones. It
  // does so only once, because a provider always has others, which lack the same permissions.
  if (is_expired || !attempt.was_renewed) {
    const Result<Credentials> renewed = credentials_.replace(attempt.credentials);
    if (renewed && *renewed != attempt.credentials) {
      attempt.was_renewed = true;
      return {StatusCode::kUnavailable, text};
    }
    if (!renewed && origin.kind == Kind::kProvider) {
      return {StatusCode::kUnavailable, text + ", and there are " + renewed.status().message()};
    }
  }
  if (!is_expired) {
    return {StatusCode::kIoError,
            text + ". Check the credentials from " + origin.name +
                (error.code == "AccessDenied" ? ", and their permissions for this bucket" : "")};
  }
  const std::string expired = text + ". The credentials have expired; ";
  if (origin.kind == Kind::kVariables) {
    return {StatusCode::kIoError, expired +
                                      "set the AWS_* variables again, or use "
                                      "--s3-credentials with a file that is renewed"};
  }
  return {StatusCode::kUnavailable,
          expired + (origin.kind == Kind::kFile ? "write new ones to " + origin.name
                                                : "check why " + origin.name + " has no new ones")};
}

std::string Client::clock_advice(const ResponseHead& head) const {
  absl::Time server_time;
  if (!absl::ParseTime("%a, %d %b %Y %H:%M:%S GMT", head.date, &server_time, nullptr)) {
    return "Synchronize the clocks of this machine and the service";
  }
  const int64_t ahead_s =
      absl::ToInt64Seconds(absl::FromUnixNanos(env_.clock().wall_ns()) - server_time);
  return absl::StrCat("The clock of this machine is ", std::abs(ahead_s), " seconds ",
                      ahead_s > 0 ? "ahead of" : "behind", " the service; synchronize them");
}

}  // namespace multiraft::s3

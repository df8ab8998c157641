#include "backup/s3/transfer.h"

#include <absl/strings/ascii.h>
#include <absl/strings/numbers.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <sys/socket.h>

#include <algorithm>
#include <array>
#include <cstdio>
#include <utility>

#include "base/assert.h"
#include "base/typed_text.h"

namespace multiraft::s3 {
namespace {

constexpr size_t kIdleHandlesMax = 64;
constexpr long kStalledBytesPerSecond = 100;
constexpr long kReceiveBufferBytes = 256L << 10;
constexpr int kUnsentBytesMax = 64 << 10;

struct Exchange {
  std::string_view body;
  Transfer& transfer;
  BodySink sink;
  const env::Clock& clock;
  env::MonotonicTime upload_began{};
  size_t sent = 0;
  bool is_cancelled = false;
};

/// The kernel would accept megabytes at once. On a slow link, libcurl would then take the time in
/// which they are sent for a stall.
int limit_unsent_bytes(void* /*data*/, curl_socket_t socket, curlsocktype /*purpose*/) {
  (void)setsockopt(socket, IPPROTO_TCP, TCP_NOTSENT_LOWAT, &kUnsentBytesMax, sizeof(int));
  return CURL_SOCKOPT_OK;
}

size_t send_body(char* buffer, size_t size, size_t count, void* data) {
  Exchange& exchange = *static_cast<Exchange*>(data);
  const env::MonotonicTime now = exchange.clock.now();
  if (exchange.sent == 0) exchange.upload_began = now;
  exchange.transfer.upload_ns = now - exchange.upload_began;
  const size_t copied = exchange.body.copy(buffer, size * count, exchange.sent);
  exchange.sent += copied;
  return copied;
}

/// libcurl sends the body again if the server has closed an idle connection.
int rewind_body(void* data, curl_off_t offset, int origin) {
  Exchange& exchange = *static_cast<Exchange*>(data);
  if (origin != SEEK_SET || offset != 0) return CURL_SEEKFUNC_CANTSEEK;
  exchange.sent = 0;
  return CURL_SEEKFUNC_OK;
}

size_t receive_header(const char* buffer, size_t size, size_t count, void* data) {
  ResponseHead& head = static_cast<Exchange*>(data)->transfer.head;
  std::string line(buffer, size * count);
  absl::StripTrailingAsciiWhitespace(&line);
  const size_t space = line.find(' ');
  const size_t colon = line.find(':');
  if (line.starts_with("HTTP/") && space != std::string::npos) {
    head = {};  // An interim response or that of a proxy may have come first.
    if (!absl::SimpleAtoi(line.substr(space + 1, 3), &head.status)) head.status = 0;
  } else if (colon != std::string::npos) {
    const std::string name = absl::AsciiStrToLower(line.substr(0, colon));
    const std::string_view value = trim_blanks(std::string_view(line).substr(colon + 1));
    if (name == "etag") head.etag = value;
    if (name == "content-range") head.content_range = value;
    if (name == "date") head.date = value;
    if (name == "retry-after") head.retry_after = value;
    if (name == "x-amz-bucket-region") head.bucket_region = value;
  }
  return size * count;
}

size_t receive_body(const char* buffer, size_t size, size_t count, void* data) {
  Exchange& exchange = *static_cast<Exchange*>(data);
  exchange.is_cancelled = size * count > 0 && !exchange.sink({buffer, size * count});
  return exchange.is_cancelled ? 0 : size * count;
}

}  // namespace

Transfers::Transfers(const CurlLibrary& curl, const env::Clock& clock, TransferOptions options)
    : curl_(curl), clock_(clock), options_(std::move(options)) {}

Transfers::~Transfers() {
  for (CURL* const handle : idle_) curl_.easy_cleanup(handle);
}

Status Transfers::perform(const HttpRequest& request, Transfer& transfer, BodySink sink) {
  curl_slist* headers = nullptr;
  for (const auto& [name, value] : request.headers) {
    headers = curl_.slist_append(headers, std::string(name).append(": ").append(value).c_str());
    MR_ASSERT(headers != nullptr);
  }
  CURL* const handle = take_handle();
  CURLcode code = CURLE_OK;
  const auto set = [&](CURLoption option, auto value) {
    if (code == CURLE_OK) code = curl_.easy_setopt(handle, option, value);
  };
  Exchange exchange{request.body, transfer, sink, clock_};
  std::array<char, CURL_ERROR_SIZE> details{};
  const long stall_s = std::max<long>(1, options_.stall_ns / env::kSecond);
  set(CURLOPT_ERRORBUFFER, details.data());
  set(CURLOPT_URL, request.url.c_str());
  set(CURLOPT_PATH_AS_IS, 1L);
  set(CURLOPT_HTTP_VERSION, long{CURL_HTTP_VERSION_1_1});
  set(CURLOPT_USERAGENT, "multiraftctl");
  set(CURLOPT_HTTPHEADER, headers);
  set(CURLOPT_CUSTOMREQUEST, name_of(request.method));
  set(CURLOPT_SOCKOPTFUNCTION, limit_unsent_bytes);
  set(CURLOPT_NOSIGNAL, 1L);
  set(CURLOPT_CONNECTTIMEOUT, stall_s);
  set(CURLOPT_LOW_SPEED_TIME, stall_s);
  set(CURLOPT_LOW_SPEED_LIMIT, kStalledBytesPerSecond);
  set(CURLOPT_BUFFERSIZE, kReceiveBufferBytes);
  set(CURLOPT_HEADERFUNCTION, receive_header);
  set(CURLOPT_HEADERDATA, &exchange);
  set(CURLOPT_WRITEFUNCTION, receive_body);
  set(CURLOPT_WRITEDATA, &exchange);
  if (!request.may_use_proxy) set(CURLOPT_NOPROXY, "*");
  if (!options_.ca_bundle.empty()) {
    set(CURLOPT_CAINFO, options_.ca_bundle.c_str());
    set(CURLOPT_CAPATH, static_cast<const char*>(nullptr));
  }
  if (request.method == Method::kPut || request.method == Method::kPost) {
    set(CURLOPT_UPLOAD, 1L);
    set(CURLOPT_INFILESIZE_LARGE, static_cast<curl_off_t>(request.body.size()));
    set(CURLOPT_READFUNCTION, send_body);
    set(CURLOPT_READDATA, &exchange);
    set(CURLOPT_SEEKFUNCTION, rewind_body);
    set(CURLOPT_SEEKDATA, &exchange);
  }
  if (code == CURLE_OK) code = curl_.easy_perform(handle);
  return_handle(handle);
  curl_.slist_free_all(headers);
  if (exchange.is_cancelled) return {StatusCode::kCancelled, "the response was not read"};
  return code == CURLE_OK ? Status::ok() : failure_of(code, details.data());
}

CURL* Transfers::take_handle() {
  const MutexLock lock(mutex_);
  if (idle_.empty()) idle_.push_back(curl_.easy_init());
  CURL* const handle = idle_.back();
  MR_ASSERT(handle != nullptr);
  idle_.pop_back();
  return handle;
}

void Transfers::return_handle(CURL* handle) {
  curl_.easy_reset(handle);
  const MutexLock lock(mutex_);
  if (idle_.size() < kIdleHandlesMax) {
    idle_.push_back(handle);
  } else {
    curl_.easy_cleanup(handle);
  }
}

Status Transfers::failure_of(CURLcode code, const std::string& details) const {
  const std::string text = details.empty() ? curl_.easy_strerror(code) : details;
  switch (code) {
    case CURLE_PEER_FAILED_VERIFICATION:
    case CURLE_SSL_CACERT_BADFILE:
      return {StatusCode::kIoError,
              text + ". If the service has a private CA, set AWS_CA_BUNDLE to its certificate"};
    case CURLE_URL_MALFORMAT:
    case CURLE_UNSUPPORTED_PROTOCOL:
      return {StatusCode::kInvalidArgument, text + ". Check the S3 endpoint"};
    case CURLE_NOT_BUILT_IN:
    case CURLE_UNKNOWN_OPTION:
      return {StatusCode::kIoError, text};
    case CURLE_OPERATION_TIMEDOUT:
      return {StatusCode::kUnavailable, "timed out: " + text};
    default:
      return {StatusCode::kUnavailable, text};
  }
}

}  // namespace multiraft::s3

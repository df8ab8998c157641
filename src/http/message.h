#pragma once
// Requests as views into the connection's read buffer, and responses as parts to be sent.

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "base/memory_budget.h"
#include "http/body_stream.h"
#include "multiraft/bytes.h"

namespace multiraft::http {

/// kOther: a valid method that no resource here accepts. kUnknown: not an HTTP method.
enum class Method : uint8_t { kGet, kHead, kPut, kPost, kDelete, kPatch, kOther, kUnknown };

/// "GET"; empty for kOther and kUnknown.
std::string_view method_name(Method method);

/// True if the method changes nothing (RFC 9110 9.2.1). Here OPTIONS counts as unsafe.
constexpr bool is_safe(Method method) { return method == Method::kGet || method == Method::kHead; }

/// The head of a request. Views are valid during Handler::handle().
struct RequestHead {
  Method method = Method::kOther;
  bool http11 = true;
  bool keep_alive = true;
  bool chunked = false;
  bool expects_continue = false;
  std::optional<uint64_t> content_length;
  std::string_view target;  ///< As sent: neither split nor decoded.
  std::string_view host;    ///< Valid, with its port; or empty.
  std::string_view request_id;
  // -- Lists: these fields may be split over several lines (RFC 9110 5.3).
  std::vector<std::string_view> if_match;
  std::vector<std::string_view> if_none_match;
  /// The hosts that Forwarded, X-Forwarded-For and X-Real-IP name as clients, without ports.
  std::vector<std::string_view> proxied_hosts;
  std::string_view accept;         ///< If there are several lines, the last one.
  std::string_view last_event_id;  ///< From a client that continues an event stream.
  std::optional<std::string_view> idempotency_key;
  std::optional<std::string_view> idempotency_time;
  std::optional<std::string_view> idempotency_retry;
  bool has_date_condition = false;  ///< If-Unmodified-Since.
  bool has_content_range = false;   ///< The body is only a part of something.
  bool has_content_coding = false;  ///< Content-Encoding names one, such as gzip.
  bool wants_heartbeats = false;    ///< Multiraft-Heartbeat
  std::string_view origin;          ///< The page that caused the request; or empty.
  std::string_view sec_fetch_site;  ///< "cross-site" and so on, set by browsers.
  bool has_sec_fetch_mode = false;
  bool has_accept_language = false;
  std::string_view authorization;
  std::string_view cluster;                     ///< Multiraft-Cluster
  std::string_view history;                     ///< Multiraft-History
  std::optional<std::string_view> timeout;      ///< Multiraft-Timeout
  std::optional<std::string_view> leader_wait;  ///< Multiraft-Leader-Wait
  std::optional<std::string_view> reservation;  ///< Multiraft-Reservation
  bool may_rerun = false;                       ///< Multiraft-Rerun: true
  bool claims_backup = false;                   ///< Multiraft-Purpose: backup
  // -- Set by a node that forwards the request.
  std::string_view on_behalf_of;   ///< Multiraft-User
  std::string_view forwarded_for;  ///< Multiraft-Forwarded-For
};

/// Why a request does not reach its handler. The connection is closed after the answer.
enum class ProtocolError : uint8_t {
  kMalformed,           ///< 400
  kTimeout,             ///< 408
  kTargetTooLong,       ///< 414
  kBodyTooLarge,        ///< 413
  kBadExpectation,      ///< 417
  kHeadTooLarge,        ///< 431
  kOverloaded,          ///< 429
  kTooManyConnections,  ///< 503
  kOtherMachine,        ///< 403
};

/// An answer. Its body is either `stream`, or `text`, `value` and `tail` together.
struct Response {
  uint16_t status = 200;
  std::string_view content_type;  ///< Static text; empty if there is no body.
  std::string headers;            ///< More lines, each with its CRLF; see add_header().
  std::string text;
  SharedBytes value;
  std::shared_ptr<const MemoryCharge> charge;  ///< For the memory of `value`. May be null.
  std::string_view tail;                       ///< Static text.
  std::unique_ptr<BodyStream> stream;          ///< Used when the head was sent.

  size_t body_bytes() const { return text.size() + value.size() + tail.size(); }
  /// Control characters, which could end or split the line, are replaced by '?'.
  void add_header(std::string_view name, std::string_view value_text);
  void add_header(std::string_view name, uint64_t number);
  /// Clears everything, but keeps the memory of short strings for reuse.
  void clear();
};

/// "Not Found" for 404; empty for a status that is never sent.
std::string_view reason_phrase(uint16_t status);

}  // namespace multiraft::http

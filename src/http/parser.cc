#include "http/parser.h"

#include <algorithm>
#include <boost/beast/http/basic_parser.hpp>
#include <boost/beast/http/error.hpp>
#include <boost/version.hpp>
#include <functional>

#include "base/limits.h"
#include "http/uri.h"

namespace multiraft::http {
namespace {

namespace http = boost::beast::http;
using BeastError = boost::beast::error_code;
using BeastView = boost::beast::string_view;

constexpr size_t kMethodBytesMax = 32;
constexpr std::string_view kHeadEnd = "\r\n\r\n";

std::string_view view(BeastView text) { return {text.data(), text.size()}; }

/// Removes the first item from `list`, and returns it without spaces and quotes around it.
std::string_view take_item(std::string_view& list, std::string_view separators) {
  std::string_view item = list.substr(0, list.find_first_of(separators));
  list.remove_prefix(std::min(list.size(), item.size() + 1));
  item.remove_prefix(std::min(item.size(), item.find_first_not_of(" \t\"")));
  return item.substr(0, item.find_last_not_of(" \t\"") + 1);
}

/// `list` has addresses, which may have ports. nginx writes "unix:" for a client of a local socket.
void add_proxied_hosts(std::string_view list, std::vector<std::string_view>& hosts) {
  while (!list.empty()) {
    std::string_view host = take_item(list, ",");
    if (host.empty() || host == "unix:") continue;
    if (host.starts_with('[')) {
      host = host.substr(1, host.find(']') - 1);
    } else if (host.find(':') == host.rfind(':')) {
      host = host.substr(0, host.find(':'));
    }
    if (host.starts_with("::ffff:")) host.remove_prefix(7);
    hosts.push_back(host);
  }
}

/// The same for the parameters "for" of a Forwarded header (RFC 7239).
void add_forwarded_hosts(std::string_view list, std::vector<std::string_view>& hosts) {
  while (!list.empty()) {
    std::string_view pair = take_item(list, ",;");
    const std::string_view name = take_item(pair, "=");
    if (boost::beast::iequals(BeastView(name.data(), name.size()), "for"))
      add_proxied_hosts(pair, hosts);
  }
}

Method method_of(http::verb verb) {
  switch (verb) {
    case http::verb::get:
      return Method::kGet;
    case http::verb::head:
      return Method::kHead;
    case http::verb::put:
      return Method::kPut;
    case http::verb::post:
      return Method::kPost;
    case http::verb::delete_:
      return Method::kDelete;
    case http::verb::patch:
      return Method::kPatch;
    case http::verb::unknown:
      return Method::kUnknown;
    default:
      return Method::kOther;
  }
}

/// RFC 9110 5.6.2.
bool is_token_character(char c) {
  if ((c >= '0' && c <= '9') || (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z')) return true;
  return std::string_view("!#$%&'*+-.^_`|~").find(c) != std::string_view::npos;
}

std::string_view text_of(const BeastError& error) {
  if (error == http::error::bad_version) return "the HTTP version is not 1.0 or 1.1";
  if (error == http::error::bad_method) return "the method is malformed";
  if (error == http::error::bad_target) return "the request target is malformed";
  if (error == http::error::bad_content_length) return "Content-Length is malformed";
  if (error == http::error::multiple_content_length) return "more than one Content-Length header";
  if (error == http::error::bad_transfer_encoding) return "Transfer-Encoding is malformed";
  if (error == http::error::bad_line_ending) return "a line does not end in CRLF";
  return "a header is malformed";
}

HeadOutcome malformed(std::string_view detail) {
  return {false, ProtocolError::kMalformed, detail};
}

/// Only parses the head. Beast skips the body, which is either counted by its length or decoded by
/// a stricter parser (chunks.h).
class Parser final : public http::basic_parser<true> {
 public:
  Parser(std::string_view bytes, RequestHead& head, bool needs_host)
      : bytes_(bytes), head_(head), needs_host_(needs_host) {
    skip(true);
    body_limit(boost::none);
    header_limit(limits::kHttpHeaderBytesMax + 1);
  }

  HeadOutcome run() {
    BeastError error;
    const size_t used = put({bytes_.data(), bytes_.size()}, error);
    if (!refusal_.empty()) return {false, refusal_kind_, refusal_};
    if (error) return malformed(text_of(error));
    if (!is_done() || used != bytes_.size()) return malformed("the head is malformed");
    return finish();
  }

 private:
  HeadOutcome finish() {
    head_.keep_alive = keep_alive();
    if (has_coding_ && has_length_)
      return malformed("both Content-Length and Transfer-Encoding are given");
    if (has_coding_ && !head_.http11)
      return malformed("Transfer-Encoding is not allowed in HTTP/1.0");
    if (needs_host_ && head_.http11 && !has_host_) return malformed("the Host header is missing");
    head_.chunked = has_coding_;
    if (has_length_) {
      const auto length = content_length();
      if (!length) return malformed("Content-Length is malformed");
      head_.content_length = *length;
    }
    return {true, {}, {}};
  }

  void refuse(std::string_view why, BeastError& error,
              ProtocolError kind = ProtocolError::kMalformed) {
    refusal_ = why;
    refusal_kind_ = kind;
    error = http::error::bad_value;
  }

  void take_host(std::string_view value, BeastError& error) {
    if (has_host_) return refuse("more than one Host header", error);
    if (!is_valid_host(value)) return refuse("the Host header is malformed", error);
    has_host_ = true;
    head_.host = value;
  }

  void take_length(std::string_view value, BeastError& error) {
    // Beast accepts "5, 5", but a program that forwards the request may not.
    const bool digits =
        std::all_of(value.begin(), value.end(), [](char c) { return c >= '0' && c <= '9'; });
    if (has_length_) return refuse("more than one Content-Length header", error);
    if (!digits || value.empty()) return refuse("Content-Length is malformed", error);
    has_length_ = true;
  }

  void take_coding(BeastView value, BeastError& error) {
    if (has_coding_ || !boost::beast::iequals(value, "chunked")) {
      return refuse("the only supported Transfer-Encoding is \"chunked\"", error);
    }
    has_coding_ = true;
  }

  void take_expectation(BeastView value, BeastError& error) {
    if (!boost::beast::iequals(value, "100-continue")) {
      return refuse("the only supported Expect value is 100-continue", error,
                    ProtocolError::kBadExpectation);
    }
    head_.expects_continue = true;
  }

  void on_request_impl(http::verb verb, BeastView method, BeastView target, int version,
                       BeastError& error) override {
    // The same rule as in may_begin_request(), however the head arrives.
    if (method.size() > kMethodBytesMax) return refuse("the method is too long", error);
    head_.method = method_of(verb);
    head_.target = view(target);
    head_.http11 = version == 11;
  }

  void on_field_impl(http::field field, BeastView name, BeastView value,
                     BeastError& error) override {
    // Beast joins a folded value in a buffer of its own, so such a value is outside of the input.
    if (!value.empty() && !is_within_input(value.data())) {
      return refuse("a header is folded over several lines", error);
    }
    // Whether Beast knows these names depends on its version.
    if (boost::beast::iequals(name, "Forwarded"))
      add_forwarded_hosts(view(value), head_.proxied_hosts);
    if (boost::beast::iequals(name, "X-Forwarded-For") ||
        boost::beast::iequals(name, "X-Real-IP")) {
      add_proxied_hosts(view(value), head_.proxied_hosts);
    }
    switch (field) {
      case http::field::host:
        return take_host(view(value), error);
      case http::field::content_length:
        return take_length(view(value), error);
      case http::field::transfer_encoding:
        return take_coding(value, error);
      case http::field::expect:
        return take_expectation(value, error);
      case http::field::authorization:
        if (!head_.authorization.empty())
          return refuse("more than one Authorization header", error);
        head_.authorization = view(value);
        return;
      case http::field::origin:
        head_.origin = view(value);
        return;
      case http::field::sec_fetch_site:
        head_.sec_fetch_site = view(value);
        return;
      case http::field::sec_fetch_mode:
        head_.has_sec_fetch_mode = true;
        return;
      case http::field::accept_language:
        head_.has_accept_language = true;
        return;
      case http::field::if_match:
        head_.if_match.push_back(view(value));
        return;
      case http::field::if_none_match:
        head_.if_none_match.push_back(view(value));
        return;
      case http::field::if_unmodified_since:
        head_.has_date_condition = true;
        return;
      case http::field::content_range:
        head_.has_content_range = true;
        return;
      case http::field::content_encoding:
        head_.has_content_coding |= !value.empty() && !boost::beast::iequals(value, "identity");
        return;
      case http::field::accept:
        head_.accept = view(value);
        return;
      case http::field::unknown:
        return take_other(name, view(value), error);
      default:
        return;
    }
  }

  void take_other(BeastView name, std::string_view value, BeastError& error) {
    if (boost::beast::iequals(name, "X-Request-Id")) head_.request_id = value;
    if (boost::beast::iequals(name, "Last-Event-ID")) head_.last_event_id = value;
    if (boost::beast::iequals(name, "Multiraft-User")) head_.on_behalf_of = value;
    if (boost::beast::iequals(name, "Multiraft-Forwarded-For")) head_.forwarded_for = value;
    if (boost::beast::iequals(name, "Multiraft-Cluster")) head_.cluster = value;
    if (boost::beast::iequals(name, "Multiraft-History")) head_.history = value;
    if (boost::beast::iequals(name, "Multiraft-Timeout")) head_.timeout = value;
    if (boost::beast::iequals(name, "Multiraft-Leader-Wait")) head_.leader_wait = value;
    if (boost::beast::iequals(name, "Multiraft-Reservation")) head_.reservation = value;
    if (boost::beast::iequals(name, "Multiraft-Rerun")) head_.may_rerun = value == "true";
    if (boost::beast::iequals(name, "Multiraft-Purpose")) head_.claims_backup = value == "backup";
    if (boost::beast::iequals(name, "Multiraft-Heartbeat")) {
      head_.wants_heartbeats = value == "true";
    }
    if (boost::beast::iequals(name, "Idempotency-Key")) {
      if (head_.idempotency_key) return refuse("more than one Idempotency-Key header", error);
      head_.idempotency_key = value;
    }
    if (boost::beast::iequals(name, "Idempotency-Time")) {
      if (head_.idempotency_time) return refuse("more than one Idempotency-Time header", error);
      head_.idempotency_time = value;
    }
    if (boost::beast::iequals(name, "Idempotency-Retry")) head_.idempotency_retry = value;
  }

  bool is_within_input(const char* at) const {
    return !std::less<>()(at, bytes_.data()) && std::less<>()(at, bytes_.data() + bytes_.size());
  }

  void on_header_impl(BeastError&) override {}
  void on_finish_impl(BeastError&) override {}
#if BOOST_VERSION >= 109000
  void on_trailer_field_impl(http::field, BeastView, BeastView, BeastError&) override {}
#endif
  // Never called: these are for responses and bodies.
  void on_response_impl(int, BeastView, int, BeastError&) override {}
  void on_body_init_impl(const boost::optional<uint64_t>&, BeastError&) override {}
  size_t on_body_impl(BeastView body, BeastError&) override { return body.size(); }
  void on_chunk_header_impl(uint64_t, BeastView, BeastError&) override {}
  size_t on_chunk_body_impl(uint64_t, BeastView body, BeastError&) override { return body.size(); }

  const std::string_view bytes_;
  RequestHead& head_;
  const bool needs_host_;
  std::string_view refusal_;
  ProtocolError refusal_kind_ = ProtocolError::kMalformed;
  bool has_host_ = false;
  bool has_length_ = false;
  bool has_coding_ = false;
};

}  // namespace

HeadOutcome parse_head(std::string_view bytes, RequestHead& head, bool needs_host) {
  head = RequestHead();
  return Parser(bytes, head, needs_host).run();
}

size_t find_head_end(std::string_view bytes, size_t& searched) {
  const size_t end = bytes.find(kHeadEnd, searched);
  if (end != std::string_view::npos) return end + kHeadEnd.size();
  searched = bytes.size() < kHeadEnd.size() ? 0 : bytes.size() - kHeadEnd.size() + 1;
  return 0;
}

bool has_bare_line_feed(std::string_view bytes) {
  for (size_t at = bytes.find('\n'); at != std::string_view::npos; at = bytes.find('\n', at + 1)) {
    if (at == 0 || bytes[at - 1] != '\r') return true;
  }
  return false;
}

bool may_begin_request(std::string_view bytes) {
  for (size_t i = 0; i < bytes.size(); ++i) {
    if (bytes[i] == ' ') return i > 0;
    if (i >= kMethodBytesMax || !is_token_character(bytes[i])) return false;
  }
  return true;
}

}  // namespace multiraft::http

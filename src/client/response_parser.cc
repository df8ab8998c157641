#include "client/response_parser.h"

#include <algorithm>
#include <boost/beast/core/string.hpp>
#include <boost/beast/http/basic_parser.hpp>
#include <boost/beast/http/error.hpp>
#include <boost/version.hpp>
#include <utility>

#include "base/limits.h"
#include "base/typed_text.h"
#include "client/fields.h"

namespace multiraft::client {
namespace {

namespace http = boost::beast::http;
using BeastError = boost::beast::error_code;
using BeastView = boost::beast::string_view;

std::string text(BeastView view) { return std::string(view.data(), view.size()); }

/// True if a header with this name lists any coding other than `allowed`.
bool has_other_coding(const Response& head, std::string_view name, BeastView allowed) {
  for (const Field& field : head.fields) {
    if (!has_name(field, name)) continue;
    for (const std::string_view coding : typed_list(field.value)) {
      const BeastView view(coding.data(), coding.size());
      if (!view.empty() && !boost::beast::iequals(view, allowed)) return true;
    }
  }
  return false;
}

/// Beast reads a body up to the end of the connection if it does not understand this header.
bool has_unclear_framing(const Response& head) {
  return std::ranges::any_of(head.fields, [](const Field& field) {
    return has_name(field, "Transfer-Encoding") && !boost::beast::iequals(field.value, "chunked");
  });
}

}  // namespace

class ResponseParser::Impl final : public http::basic_parser<false> {
 public:
  Impl(bool answers_head, const Events& events) : events_(events) {
    eager(true);
    body_limit(boost::none);
    header_limit(limits::kHttpHeaderBytesMax);
    if (answers_head) skip(true);
  }

  /// True for "100 Continue" and similar, which announce the actual response.
  bool is_interim() const { return is_header_done() && head_.status / 100 == 1; }
  /// True if the head was refused because the body has a coding such as gzip.
  bool is_encoded() const { return is_encoded_; }
  bool awaits_first_chunk() const { return is_header_done() && chunked() && !has_chunk_; }

 private:
  void on_response_impl(int status, BeastView, int, BeastError& error) override {
    head_.status = status;
    if (status < 100 || status == 101) error = http::error::bad_status;
  }
  void on_field_impl(http::field, BeastView name, BeastView value, BeastError&) override {
    head_.fields.push_back({text(name), text(value)});
  }
  void on_header_impl(BeastError& error) override {
    if (head_.status / 100 == 1) return;
    // A response without a body is already done, and has nothing that could be misread.
    if (!is_done()) {
      is_encoded_ = has_other_coding(head_, "Content-Encoding", "identity") ||
                    has_other_coding(head_, "Transfer-Encoding", "chunked");
      if (is_encoded_ || has_unclear_framing(head_)) {
        error = http::error::bad_transfer_encoding;
        return;
      }
    }
    events_.on_head(head_);
  }
  size_t on_body_impl(BeastView body, BeastError&) override {
    events_.on_body({body.data(), body.size()});
    return body.size();
  }
  size_t on_chunk_body_impl(uint64_t, BeastView body, BeastError&) override {
    events_.on_body({body.data(), body.size()});
    return body.size();
  }
  void on_request_impl(http::verb, BeastView, BeastView, int, BeastError&) override {}
  void on_body_init_impl(const boost::optional<uint64_t>&, BeastError&) override {}
  void on_chunk_header_impl(uint64_t, BeastView, BeastError&) override { has_chunk_ = true; }
  void on_finish_impl(BeastError&) override {}
#if BOOST_VERSION >= 109000
  void on_trailer_field_impl(http::field, BeastView, BeastView, BeastError&) override {}
#endif

  const Events& events_;
  Response head_;
  bool is_encoded_ = false;
  bool has_chunk_ = false;
};

ResponseParser::ResponseParser(bool answers_head, Events events)
    : answers_head_(answers_head),
      events_(std::move(events)),
      impl_(std::make_unique<Impl>(answers_head, events_)) {}

ResponseParser::~ResponseParser() = default;

/// Beast needs the whole head in one piece, and leaves what it cannot process yet.
Status ResponseParser::feed(std::string_view bytes) {
  unparsed_.append(bytes);
  while (!unparsed_.empty() && !impl_->is_done()) {
    // An assertion of Beast 1.81 fails if it gets the shortest chunked body in several pieces.
    constexpr std::string_view kShortestChunkedBody = "0\r\n\r\n";
    if (impl_->awaits_first_chunk() && unparsed_.size() < kShortestChunkedBody.size()) break;
    BeastError error;
    const size_t used = impl_->put({unparsed_.data(), unparsed_.size()}, error);
    unparsed_.erase(0, used);
    if (impl_->is_encoded()) {
      return {StatusCode::kCorruption,
              "the response is compressed or otherwise encoded; turn off compression in the proxy, "
              "which ignores Accept-Encoding: identity"};
    }
    if (error && error != http::error::need_more) {
      return {StatusCode::kCorruption, "the response is not valid HTTP: " + error.message() +
                                           " (is this the -api port of a node?)"};
    }
    if (impl_->is_done() && impl_->is_interim()) {
      impl_ = std::make_unique<Impl>(answers_head_, events_);
      continue;
    }
    if (error == http::error::need_more || used == 0) break;
  }
  // Beast limits the head, but it waits without a limit for the end of a chunk's header or trailer.
  if (!impl_->is_done() && unparsed_.size() > limits::kHttpHeaderBytesMax) {
    return {StatusCode::kCorruption, "the response is not valid HTTP: a chunk header is too long"};
  }
  return Status::ok();
}

Status ResponseParser::finish() {
  if (impl_->is_done()) return Status::ok();
  BeastError error;
  if (impl_->is_header_done()) impl_->put_eof(error);
  if (!impl_->is_header_done() || error) {
    return {StatusCode::kUnavailable, "the connection closed before the response was complete"};
  }
  return Status::ok();
}

bool ResponseParser::has_head() const { return impl_->is_header_done() && !impl_->is_interim(); }
bool ResponseParser::is_complete() const { return impl_->is_done() && !impl_->is_interim(); }
bool ResponseParser::keeps_alive() const {
  return is_complete() && impl_->keep_alive() && unparsed_.empty();
}

}  // namespace multiraft::client

#include "client/response_parser.h"

#include <boost/beast/http/basic_parser.hpp>
#include <boost/beast/http/error.hpp>
#include <boost/version.hpp>
#include <utility>

#include "base/limits.h"

namespace multiraft::client {
namespace {

namespace http = boost::beast::http;
using BeastError = boost::beast::error_code;
using BeastView = boost::beast::string_view;

std::string text(BeastView view) { return std::string(view.data(), view.size()); }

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

 private:
  void on_response_impl(int status, BeastView, int, BeastError&) override { head_.status = status; }
  void on_field_impl(http::field, BeastView name, BeastView value, BeastError&) override {
    head_.fields.push_back({text(name), text(value)});
  }
  void on_header_impl(BeastError&) override {
    if (head_.status / 100 != 1) events_.on_head(head_);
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
  void on_chunk_header_impl(uint64_t, BeastView, BeastError&) override {}
  void on_finish_impl(BeastError&) override {}
#if BOOST_VERSION >= 109000
  void on_trailer_field_impl(http::field, BeastView, BeastView, BeastError&) override {}
#endif

  const Events& events_;
  Response head_;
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
    BeastError error;
    const size_t used = impl_->put({unparsed_.data(), unparsed_.size()}, error);
    unparsed_.erase(0, used);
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

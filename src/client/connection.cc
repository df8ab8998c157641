#include "client/connection.h"

#include <array>
#include <utility>

#include "base/assert.h"
#include "client/fields.h"
#include "env/peer.h"

namespace multiraft::client {
namespace {

/// Removes line ends, which could be used to inject other fields.
std::string without_line_ends(std::string_view text) {
  std::string out(text);
  for (char& c : out) {
    if (c == '\r' || c == '\n' || c == '\0') c = '?';
  }
  return out;
}

std::string head_of(const Request& request, const std::string& host) {
  std::string head = without_line_ends(request.method) + " " + without_line_ends(request.target) +
                     " HTTP/1.1\r\nHost: " + host + "\r\n";
  for (const Field& field : request.fields) {
    head += without_line_ends(field.name) + ": " + without_line_ends(field.value) + "\r\n";
  }
  // Without this header, a proxy may choose any coding.
  if (!has_field(request, "Accept-Encoding")) head += "Accept-Encoding: identity\r\n";
  if (!request.content_type.empty()) {
    head += "Content-Type: " + without_line_ends(request.content_type) + "\r\n";
  }
  if (!request.body.empty() || (request.method != "GET" && request.method != "HEAD")) {
    head += "Content-Length: " + std::to_string(request.body.size()) + "\r\n";
  }
  return head + "\r\n";
}

}  // namespace

Connection::Connection(env::Environment& env, env::Executor& executor,
                       std::unique_ptr<env::Stream> stream, std::string host)
    : env_(env),
      executor_(executor),
      stream_(std::move(stream)),
      host_(std::move(host)),
      buffer_(kBufferBytes) {
  read();
}

Connection::~Connection() {
  if (timer_ != 0) executor_.cancel(timer_);
}

void Connection::exchange(Request request, BodySink sink, Limits limits, Done done) {
  MR_ASSERT(is_open() && !done_);
  head_ = head_of(request, host_);
  body_ = std::move(request.body);
  body_sent_ = 0;
  response_ = Response();
  sink_ = std::move(sink);
  delivered_ = false;
  sink_ended_ = false;
  too_long_ = false;
  is_paused_ = false;
  limits_ = limits;
  done_ = std::move(done);
  parser_.emplace(request.method == "HEAD",
                  ResponseParser::Events{[this](Response head) { response_ = std::move(head); },
                                         [this](std::string_view bytes) { on_body(bytes); }});
  writing_ = true;
  write_piece();
  set_deadline(limits_.answer_ns);
}

/// In pieces, because a stream reports only the end of a write, and a slow upload is no silence.
void Connection::write_piece() {
  constexpr size_t kPieceBytes = 64 * 1024;
  const std::array<std::string_view, 2> parts = {
      body_sent_ == 0 ? std::string_view(head_) : std::string_view(),
      std::string_view(body_).substr(body_sent_, kPieceBytes)};
  body_sent_ += parts[1].size();
  progress_at_ = env_.clock().now();
  // A server may refuse a long body before it has read it, and close the connection. Its answer is
  // more helpful than this error.
  stream_->write(parts, [this](const Status& written) {
    writing_ = !has_sent_all();
    if (writing_ && written && done_) write_piece();
  });
}

std::optional<env::MonotonicTime> Connection::silent_since() const {
  return done_ && !parser_->has_head() ? std::optional(progress_at_) : std::nullopt;
}

bool Connection::is_outdated() const { return env::is_outdated(*stream_); }

/// Always reading: so it notices when the server closes an idle connection.
void Connection::read() {
  stream_->read_some(buffer_, [this](Result<size_t> n) { on_read(n); });
}

void Connection::on_read(const Result<size_t>& n) {
  if (!done_) {
    open_ = false;  // Closed, or sends unrequested data.
    return;
  }
  if (!n || *n == 0) {
    open_ = false;
    // After a reset, a body that has no length may lack its end.
    if (n && parser_->finish() && parser_->is_complete()) return complete();
    if (n.status().code() == StatusCode::kInvalidArgument && env::peer_of(*stream_).is_tls) {
      return fail(n.status().message(), StatusCode::kUnavailable);
    }
    return fail(n ? "the server closed the connection before it responded" : n.status().message());
  }
  if (Status status = parser_->feed({buffer_.data(), *n}); !status) {
    is_malformed_ = true;
    return fail(status.message());
  }
  if (too_long_) {
    return fail("the response is longer than " + std::to_string(limits_.body_bytes_max) + " bytes");
  }
  if (sink_ended_) {
    open_ = false;
    return complete();
  }
  if (parser_->is_complete()) {
    open_ = parser_->keeps_alive();
    if (open_) read();
    return complete();
  }
  if (is_paused_) {
    if (timer_ != 0) executor_.cancel(std::exchange(timer_, 0));
    skipped_read_ = true;
    return;
  }
  if (parser_->has_head()) set_deadline(limits_.silence_ns);
  read();
}

void Connection::resume() {
  is_paused_ = false;
  if (!std::exchange(skipped_read_, false)) return;
  set_deadline(limits_.silence_ns);
  read();
}

void Connection::on_body(std::string_view bytes) {
  if (sink_ && response_.status / 100 == 2) {
    if (sink_ended_ || bytes.empty()) return;
    delivered_ = true;
    sink_ended_ = !sink_(bytes);
    return;
  }
  too_long_ |= bytes.size() > limits_.body_bytes_max - response_.body.size();
  if (!too_long_) response_.body.append(bytes);
}

/// For a later deadline the timer can stay: on_timer() checks the deadline.
void Connection::set_deadline(int64_t after_ns) {
  deadline_ = env_.clock().now() + after_ns;
  if (timer_ != 0 && timer_at_ <= deadline_) return;
  if (timer_ != 0) executor_.cancel(timer_);
  arm_timer();
}

void Connection::arm_timer() {
  timer_at_ = deadline_;
  timer_ = executor_.run_at(deadline_, [this] { on_timer(); });
}

void Connection::on_timer() {
  timer_ = 0;
  if (!done_) return;
  if (env_.clock().now() < deadline_) return arm_timer();
  fail(parser_->has_head() ? "the response stopped in the middle" : "no response arrived in time");
}

void Connection::complete() {
  if (timer_ != 0) executor_.cancel(std::exchange(timer_, 0));
  Done done = std::exchange(done_, nullptr);
  done(std::move(response_));
}

void Connection::fail(std::string why, StatusCode code) {
  open_ = false;
  if (timer_ != 0) executor_.cancel(std::exchange(timer_, 0));
  stream_->close();
  Done done = std::exchange(done_, nullptr);
  done(Status(code, std::move(why)));
}

}  // namespace multiraft::client

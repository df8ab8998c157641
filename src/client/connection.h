#pragma once
// An HTTP/1.1 connection to a server. It handles one request after the other.

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "base/task.h"
#include "client/response_parser.h"
#include "env/env.h"
#include "multiraft/client.h"

namespace multiraft::client {

/// Used on its executor's thread. The destructor ends a request without calling its callback;
/// `done` itself may destroy the connection.
class Connection {
 public:
  struct Limits {
    int64_t answer_ns = 0;                      ///< From the request to the head of the answer.
    int64_t silence_ns = 0;                     ///< Between two pieces of the answer.
    size_t body_bytes_max = size_t{128} << 20;  ///< For a body without a sink.
  };
  using Done = Callback<void(Result<Response>)>;

  /// `host` is the Host field of all requests.
  Connection(env::Environment& env, env::Executor& executor, std::unique_ptr<env::Stream> stream,
             std::string host);
  ~Connection();
  Connection(const Connection&) = delete;
  Connection& operator=(const Connection&) = delete;

  /// Requires is_open() and no other request under way. kUnknownOutcome: the request may have
  /// arrived, but no answer came; the message says why. kUnavailable: the server has refused
  /// the certificate, and with it the request. `sink` may be null.
  void exchange(Request request, BodySink sink, Limits limits, Done done);
  /// True if it can send a request: as far as known, the server has not closed it. An answer may
  /// come before the request is known to be written; then the connection cannot be used again.
  bool is_open() const { return open_ && !writing_; }
  /// As in env::AuthenticatedStream: the next request should use a new connection.
  bool is_outdated() const;
  /// True if the sink got a part of the last answer, so that the request must not be repeated.
  bool has_delivered() const { return delivered_; }
  /// True if the last response was not HTTP or was too long, so that a retry would not help.
  bool has_bad_response() const { return is_malformed_ || too_long_; }
  /// False if a part of the last request has never left, so that no server can have applied it.
  bool has_sent_all() const { return body_sent_ == body_.size(); }
  /// When the request has last made progress. Nullopt once its response has begun.
  std::optional<env::MonotonicTime> silent_since() const;
  /// For the sink: the answer whose body it gets.
  const Response& head() const { return response_; }
  /// For the sink: after the bytes that were read already, it gets none until resume(). Meanwhile
  /// the server's silence has no limit.
  void pause() { is_paused_ = true; }
  void resume();

 private:
  static constexpr size_t kBufferBytes = 64 * 1024;

  void write_piece();
  void read();
  void on_read(const Result<size_t>& n);
  void on_body(std::string_view bytes);
  void set_deadline(int64_t after_ns);
  void arm_timer();
  void on_timer();
  void complete();
  void fail(std::string why, StatusCode code = StatusCode::kUnknownOutcome);

  env::Environment& env_;
  env::Executor& executor_;
  std::unique_ptr<env::Stream> stream_;
  const std::string host_;
  std::vector<char> buffer_;
  bool open_ = true;
  bool writing_ = false;

  // -- About the current request.
  std::string head_;
  std::string body_;
  size_t body_sent_ = 0;  ///< Bytes that were given to the stream.
  env::MonotonicTime progress_at_;
  std::optional<ResponseParser> parser_;
  Response response_;
  BodySink sink_;
  bool delivered_ = false;
  bool sink_ended_ = false;
  bool too_long_ = false;
  bool is_malformed_ = false;
  bool is_paused_ = false;
  bool skipped_read_ = false;  ///< Because of the pause.
  Limits limits_;
  Done done_;
  env::MonotonicTime deadline_;
  env::MonotonicTime timer_at_;  ///< At the deadline, or earlier.
  env::TimerId timer_ = 0;
};

}  // namespace multiraft::client

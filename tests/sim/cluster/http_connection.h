#pragma once
// One connection of an HTTP client. It pipelines its requests, sends them in arbitrary packets, and
// may misbehave. It judges what HTTP itself promises: each response belongs to its request and
// comes in time, and the server neither refuses nor drops a request without a reason.

#include <cstdint>
#include <deque>
#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "client/response_parser.h"
#include "machines.h"

namespace multiraft::sim {

struct HttpResult {
  std::optional<client::Response> response;  ///< nullopt: the connection has ended before it.
  bool may_be_executed = false;  ///< False if the server cannot have taken the whole request.
  env::MonotonicTime began;      ///< When the first byte was sent, if `may_be_executed`.
};

struct HttpCall {
  std::string method = "GET";
  std::string target{};
  std::string headers{};  ///< Each line with its CRLF.
  std::string body{};
  std::optional<int64_t> timeout_ms{};  ///< For Multiraft-Timeout.
  /// Unless it is 0, the response is a stream, and the client leaves after it has lasted this long.
  int64_t stream_ns = 0;
  /// Called once, in a task of its own. May be null.
  Callback<void(const HttpResult&)> done{};
};

/// Probabilities of what a client does. With the defaults it sends each request in one piece.
struct HttpManners {
  double splits = 0;   ///< A packet ends at any byte.
  double framing = 0;  ///< A body is chunked, or waits for 100 Continue or for earlier responses.
  double mishaps = 0;  ///< After a packet, the client stalls, leaves or loses its connection.
};

/// Callbacks refer to the connection, so it must live until `executor` has halted.
class HttpConnection {
 public:
  /// `host` must be unique. Its first label is the client's identity (sim_security.h).
  HttpConnection(Machines& machines, env::SimExecutor& executor, std::string host, uint64_t node,
                 HttpManners manners, uint64_t seed);

  uint64_t node() const { return node_; }
  std::string_view identity() const { return std::string_view(host_).substr(0, host_.find('.')); }
  bool has_ended() const { return state_ == State::kEnded; }
  bool takes_calls() const { return state_ == State::kOpen; }
  bool has_stream() const;

  /// Only if takes_calls().
  void send(HttpCall call);
  void close();
  /// The server's process has ended.
  void expect_end() { is_disturbed_ = true; }
  void check_deadline();

 private:
  enum class State : uint8_t { kOpen, kTakesNoMore, kEnded };
  /// What the rest of a request waits for.
  enum class Hold : uint8_t { kNothing, kContinue, kEarlierResponses };
  struct Pending {
    HttpCall call;
    std::string id{};
    Hold hold = Hold::kNothing;
    // -- Positions in `out_`.
    size_t begin = 0;
    size_t held_from = 0;
    size_t end = 0;
    env::MonotonicTime began{};
    env::MonotonicTime last_sent{};
  };

  void connected(Result<std::unique_ptr<env::Stream>> stream);
  void append_request(Pending& pending);
  void append_chunks(std::string_view body);
  size_t sendable_end() const;
  void write_after(int64_t ns);
  void write();
  void misbehave();
  void stall(env::MonotonicTime& until);

  void read();
  void on_read(const Result<size_t>& result);
  /// False if more bytes must arrive first.
  bool parse();
  void judge_head();
  void complete();
  void end();
  void report(Pending& pending, HttpResult result);

  /// The last time at which something other than the server may have delayed a response.
  env::MonotonicTime delayed_until() const;
  bool was_ever_delayed() const;
  bool may_be_dropped() const;
  void judge_wait();
  void violate(const std::string& kind, const std::string& what);

  Machines& machines_;
  env::SimExecutor& executor_;
  const std::string host_;
  const uint64_t node_;
  const HttpManners manners_;
  Prng random_;
  const env::MonotonicTime opened_at_;
  std::unique_ptr<env::Stream> stream_;
  State state_ = State::kOpen;
  std::deque<Pending> pending_;  ///< Oldest first.
  uint64_t calls_ = 0;
  bool is_disturbed_ = false;  ///< The server has a reason to time out or to lose the connection.

  std::string out_;  ///< All requests so far.
  size_t written_ = 0;
  std::string packet_;
  bool is_writing_ = false;  ///< A write is under way or scheduled.
  env::MonotonicTime writes_from_;

  std::string buffer_;
  std::string in_;  ///< Not parsed yet.
  env::MonotonicTime reads_from_;
  std::optional<client::ResponseParser> parser_;  ///< From the head of a response until its end.
  client::Response response_;
  env::MonotonicTime last_response_at_;
  env::MonotonicTime last_request_at_;  ///< When the last answered request was sent.
};

}  // namespace multiraft::sim

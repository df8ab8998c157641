#pragma once
// The HTTP connections of one worker.

#include <atomic>
#include <cstdint>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "base/limits.h"
#include "base/task.h"
#include "env/env.h"
#include "env/peer.h"
#include "http/access_stats.h"
#include "http/body_buffer.h"
#include "http/connection.h"
#include "http/exchange.h"
#include "http/message.h"

namespace multiraft::http {

/// Answers requests. One per worker, called on its thread.
class Handler {
 public:
  virtual ~Handler() = default;

  /// The size limit for the body of this request. Called when its head is complete. A larger body
  /// is refused with kBodyTooLarge without reading it.
  virtual size_t body_bytes_max(const RequestHead& head) = 0;
  /// True if the request must be answered even if there are too many connections.
  virtual bool is_probe(const RequestHead& head) = 0;
  /// False if the request will be refused whatever its body is; refuse() then explains why.
  virtual bool wants_body(const RequestHead& head) = 0;
  /// The same for who has sent it. Also asked if the client does not wait for the answer before it
  /// sends a large body, so that strangers cannot use up the memory for bodies.
  virtual bool admits_sender(const RequestHead&, const env::Peer&) { return true; }
  /// The sender's share of the budget, to which the body is charged while it arrives. Null: the
  /// sender has none. After an error the request is refused with kOverloaded, and is not read.
  virtual Result<std::shared_ptr<MemoryBudget>> share_for_body(const RequestHead&,
                                                               const env::Peer&) {
    return std::shared_ptr<MemoryBudget>();
  }
  /// A place among the connections of the sender, which the connection keeps until it closes. Null:
  /// the request names no sender, so the next one is asked about. An error refuses the connection.
  /// A connection above the limit that gets a place replaces an idle one that has none.
  virtual Result<std::shared_ptr<const void>> place_for_connection(const RequestHead&,
                                                                   const env::Peer&) {
    return std::shared_ptr<const void>();
  }
  /// Must call exchange->finish(), now or later. `head` and `body` are valid during the call. Of
  /// one connection, only safe requests run at the same time; any other runs alone (RFC 9112
  /// 9.3.2). The requests of a bundle (bundle.h) arrive here too, and all run at the same time.
  virtual void handle(ExchangePtr exchange, const RequestHead& head, std::string_view body) = 0;
  /// Fills the response to a request that is not handled. `head` is null if there is none.
  virtual void refuse(Exchange& exchange, const RequestHead* head, ProtocolError error,
                      std::string_view detail) = 0;
  /// Fills the response of `substitute`, which takes the place of an exchange whose
  /// Exchange::respond_by() has passed. The fields that come from the request are already copied.
  virtual void time_out(Exchange& /*late*/, Exchange& substitute) {
    substitute.response.status = 504;
  }
};

/// Timeouts and limits.
struct Limits {
  int64_t head_timeout_ns = 10 * env::kSecond;       ///< For receiving a request's head.
  int64_t idle_timeout_ns = 75 * env::kSecond;       ///< Between requests.
  int64_t body_window_ns = 10 * env::kSecond;        ///< In each window a body must progress ...
  size_t body_window_bytes_min = 16 * limits::kKiB;  ///< ... by this much.
  size_t write_bytes_per_second_min = 16 * limits::kKiB;  ///< An answer must progress this fast ...
  int64_t write_grace_ns = 10 * env::kSecond;             ///< ... after this time.
  int64_t linger_ns = 2 * env::kSecond;  ///< To read what a refused client still sends.
  size_t pipeline_max = 64;              ///< Unanswered requests per connection.
  /// Limit for the answers of one connection that its client has not received, including the
  /// expected size of unfinished ones. Above it no further request is read.
  size_t unsent_bytes_max = limits::kMiB;
  size_t connections_max = limits::kHttpConnectionsMax;
  /// Additional connections on which only probes and metrics are answered, so that many clients do
  /// not make the node look dead. Further ones are closed at once.
  size_t probe_connections_max = 256;
  int64_t probe_head_timeout_ns = 2 * env::kSecond;       ///< For a request on such a connection.
  size_t held_bytes_per_worker_max = 256 * limits::kMiB;  ///< For large bodies and values.
  /// Limit for the backlog: the unsent answers that are not counted above, which are small ones and
  /// lists, and read buffers that have grown. Thousands of connections may each have some. Beyond
  /// the limit those are closed whose clients have stalled longest.
  size_t backlog_bytes_per_worker_max = 64 * limits::kMiB;
};

/// Owns the connections, their timeouts and what they share. Used on the executor's thread only,
/// except for construction and, after stop() has finished, destruction.
class ConnectionSet {
 public:
  struct Config {
    Limits limits;
    std::string request_id_prefix;  ///< A counter follows: unique in the cluster.
    std::string common_headers;     ///< For every answer; each line with its CRLF.
    /// Shared with the service, which counts values there. Null: the worker creates its own.
    std::shared_ptr<MemoryBudget> budget;
    /// True for a request that is refused on a plain connection. Null: none is.
    bool (*needs_tls)(const RequestHead& head) = nullptr;
    /// The network that has accepted the connections. Server sets it. Null: all are admitted.
    const env::Network* network = nullptr;
    /// True for a request that is served even if the network does not admit its sender.
    bool (*is_public)(const RequestHead& head) = nullptr;
  };

  ConnectionSet(Config config, env::Executor& executor, env::Clock& clock, Handler& handler,
                AccessStats& stats);
  ~ConnectionSet();

  /// Takes over a new connection. `probes_only`: above the limit, so only probes are answered.
  void adopt(std::unique_ptr<env::Stream> stream, ConnectionSlot slot, bool probes_only);
  /// From now on every answer closes its connection. Idle ones stay until their next request.
  /// Endless streams are ended.
  void begin_drain();
  /// Closes idle connections and finishes requests in progress, for at most `grace_ns`. Then calls
  /// `stopped`, after which nothing uses this object. Call it once, and no adopt() after it.
  void stop(int64_t grace_ns, Task stopped);
  /// See Server::abandon().
  void abandon();

  // -- For connections and handlers.
  const Limits& limits() const { return config_.limits; }
  std::string_view common_headers() const { return config_.common_headers; }
  bool needs_tls(const RequestHead& head) const {
    return config_.needs_tls != nullptr && config_.needs_tls(head);
  }
  bool admits(const env::Stream& stream) const {
    return config_.network == nullptr || config_.network->admits(stream);
  }
  const env::Network* network() const { return config_.network; }
  bool is_public(const RequestHead& head) const {
    return config_.is_public != nullptr && config_.is_public(head);
  }
  env::Executor& executor() { return executor_; }
  /// Each connection is swept at least once in this time.
  int64_t sweep_horizon_ns() const { return sweep_horizon_ns_; }
  Handler& handler() { return handler_; }
  AccessStats& stats() { return stats_; }
  ExchangePool& exchanges() { return *exchanges_; }
  MemoryBudget& budget() { return *budget_; }
  const std::shared_ptr<MemoryBudget>& shared_budget() { return budget_; }
  bool draining() const { return draining_; }
  bool stopping() const { return stopping_; }
  env::MonotonicTime now() { return now_ = clock_.now(); }
  /// The time of the last now(), somewhat outdated.
  env::MonotonicTime recent_now() const { return now_; }
  /// "Date: Sun, 06 Nov 1994 08:49:37 GMT\r\n".
  std::string_view date_line();
  void new_request_id(std::string& out);
  /// An empty string whose memory is reused. Leave it empty.
  std::string& scratch_text() { return scratch_text_; }
  /// Calls connection.flush() when all ready work has run, so that answers are sent together.
  void flush_later(Connection& connection);
  /// The connection's part of the backlog has changed.
  void change_backlog(Connection& connection, size_t bytes_before, size_t bytes);
  /// Closes the connection with the earliest unknown_and_idle_since(). False if there is none.
  bool close_unknown_sender();
  /// The connection has ended: destroys it later, when the current call has returned.
  void retire(Connection& connection);

 private:
  void arm_sweep();
  void sweep();
  void close_stalled();
  void destroy_closed();
  void report_if_stopped();

  const Config config_;
  const int64_t sweep_horizon_ns_;
  env::Executor& executor_;
  env::Clock& clock_;
  Handler& handler_;
  AccessStats& stats_;
  const std::shared_ptr<MemoryBudget> budget_;
  std::unique_ptr<ExchangePool, ExchangePool::Leave> exchanges_{new ExchangePool()};

  std::vector<std::unique_ptr<Connection>> connections_;  ///< Each one knows its index.
  std::vector<std::unique_ptr<Connection>> closing_;
  std::vector<Connection*> to_flush_;  ///< Null: was closed.
  bool flush_scheduled_ = false;
  bool destruction_scheduled_ = false;

  size_t backlog_bytes_ = 0;
  env::MonotonicTime next_stall_check_;

  env::MonotonicTime now_;
  env::TimerId sweep_timer_ = 0;
  env::TimerId grace_timer_ = 0;
  int64_t date_second_ = -1;
  std::string date_line_;
  std::string scratch_text_;
  uint64_t next_request_ = 1;
  bool draining_ = false;
  bool stopping_ = false;
  Task stopped_;
};

}  // namespace multiraft::http

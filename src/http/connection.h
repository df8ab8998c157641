#pragma once
// A client's connection: reads requests, passes them to the handler, and sends answers in order.

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "base/limits.h"
#include "env/network.h"
#include "http/answer_queue.h"
#include "http/body_buffer.h"
#include "http/chunks.h"
#include "http/exchange.h"
#include "http/message.h"
#include "multiraft/bytes.h"

namespace multiraft::http {

class ConnectionSet;

/// Counts one connection for Limits::connections_max while it exists.
class ConnectionSlot {
 public:
  explicit ConnectionSlot(std::atomic<size_t>& open) : open_(&open) {
    open.fetch_add(1, std::memory_order_relaxed);
  }
  ConnectionSlot(ConnectionSlot&& other) noexcept : open_(std::exchange(other.open_, nullptr)) {}
  ConnectionSlot& operator=(ConnectionSlot&&) = delete;
  ~ConnectionSlot() {
    if (open_ != nullptr) open_->fetch_sub(1, std::memory_order_relaxed);
  }

 private:
  std::atomic<size_t>* open_;
};

/// Bytes that were read but not processed yet, in one array that grows up to a limit.
class ReadBuffer {
 public:
  std::string_view view() const { return {data_.get() + begin_, end_ - begin_}; }
  size_t size() const { return end_ - begin_; }
  bool empty() const { return begin_ == end_; }
  size_t capacity() const { return capacity_; }
  std::span<char> room() { return {data_.get() + end_, capacity_ - end_}; }
  void commit(size_t bytes) { end_ += bytes; }
  void consume(size_t bytes) { begin_ += bytes; }
  /// Removes `bytes` bytes after the first `kept` ones.
  void consume_after(size_t kept, size_t bytes);
  /// Moves the contents to the start of an array with at least `capacity` bytes. Invalidates
  /// views.
  void reserve(size_t capacity);

 private:
  std::unique_ptr<char[]> data_;
  size_t capacity_ = 0;
  size_t begin_ = 0;
  size_t end_ = 0;
};

/// Belongs to a ConnectionSet. Life of a request:
///
///   bytes -> [kHead] -> [kBody | kChunks] -> [kComplete] -> Exchange -> handler
///               ^                                 |            |
///               +---------------------------------+        finish()
///                                                              |
///   one write of all answers that are ready, in order  <- queue of exchanges
///
/// A request that may change something waits in kComplete until all earlier ones are answered, and
/// later ones wait for its answer.
class Connection {
 public:
  Connection(ConnectionSet& set, std::unique_ptr<env::Stream> stream, ConnectionSlot slot,
             bool probes_only);
  ~Connection();
  Connection(const Connection&) = delete;
  Connection& operator=(const Connection&) = delete;

  void start();
  void exchange_finished(Exchange& exchange);
  /// Sends the answers that are ready.
  void flush();
  /// The body stream of an answer has more data.
  void resume();
  /// Checks the timeouts.
  void sweep(env::MonotonicTime now);
  /// An exchange must be finished by this time.
  void time_out_at(env::MonotonicTime time);
  /// An exchange with the response of Handler::time_out(), which is not finished yet.
  ExchangePtr substitute_for(Exchange& late);
  ConnectionSet& set() const { return set_; }
  /// Closes the connection at once if no request is in progress, otherwise after the answers.
  void stop();
  /// Ends endless streams, because the server will stop soon.
  void drain();
  /// Closes the connection now.
  void abort() { die(); }
  std::string local_address() const { return stream_->local_address(); }
  std::string remote_address() const { return stream_->remote_address(); }
  const env::Peer& peer() const { return peer_; }
  /// Until the next exchange is finished.
  void die_at_end_of_input();
  const std::shared_ptr<MemoryBudget>& budget() const;

  /// Since when the client has kept its backlog in memory, by not reading or not sending. nullopt
  /// if there is no backlog, or if the connection waits for its handler.
  std::optional<env::MonotonicTime> stalled_since() const;
  /// Since when the connection has waited for a request, if it is within the limit for connections
  /// and its sender is unknown: neither another node, nor named by any of its requests.
  std::optional<env::MonotonicTime> unknown_and_idle_since() const;
  size_t backlog_bytes() const { return counted_backlog_bytes_; }

  // -- For the worker.
  size_t place = 0;  ///< In the worker's list.
  bool flush_is_scheduled = false;

 private:
  enum class State : uint8_t { kHead, kBody, kChunks, kComplete, kDiscard, kDead };
  /// A piece of the current batch: either from `text`, or a value.
  struct Part {
    size_t offset = 0;
    size_t size = 0;
    SharedBytes value;
    std::shared_ptr<const MemoryCharge> charge;
  };
  struct Batch {
    std::string text;
    std::vector<Part> parts;
    size_t bytes = 0;
    size_t backlog_bytes = 0;
  };
  /// While its body is read (from kBody on), the head stays at the front of in_.
  struct IncomingRequest {
    explicit IncomingRequest(MemoryBudget& budget) : body(budget) {}
    RequestHead head;
    size_t head_bytes = 0;
    size_t searched = 0;    ///< State of find_head_end().
    size_t body_bytes = 0;  ///< As announced.
    size_t body_bytes_max = 0;
    bool body_is_inline = false;  ///< The whole body is in in_, after the head.
    BodyBuffer body;
    ChunkDecoder chunks;
  };

  // -- Reading (connection.cc).
  void read_more();
  std::span<char> read_target();
  /// The connection reads only to notice when the client leaves.
  bool awaits_departure() const { return dies_at_end_of_input_ || answers_.is_streaming(); }
  void on_read(const Result<size_t>& result);
  void on_end_of_input();
  void advance();
  bool step();
  bool need_more(bool within_request);
  bool step_head();
  /// Lets a connection above the limit replace one whose sender is unknown. False if it cannot.
  bool replace_unknown_sender();
  bool head_incomplete();
  bool refuse_large_head(bool target);
  /// False if the request will be refused whatever its body is.
  bool wants_body();
  /// Charges the body to its sender. False if the request was refused instead.
  bool charge_body();
  bool begin_body();
  bool step_body();
  bool begin_chunks();
  bool step_chunks();
  void dispatch();
  /// Returns false, as a step does after which none can follow. So do all other refusals.
  /// `has_new_head`: the head is parsed, although the state has not changed yet.
  bool refuse(ProtocolError error, std::string_view detail, bool has_new_head = false);
  bool refuse_connection(bool has_new_head = false);
  bool refuse_unread_body();
  void send_continue();
  ExchangePtr enqueue(bool safe);
  void describe(Exchange& exchange) const;

  void time_out_late_exchanges();

  /// The memory of an answer that no MemoryBudget counts.
  static size_t backlog_of(const Response& response);
  void count_backlog();

  // -- Writing (output.cc).
  /// True if the server will stop soon, so that the last answer closes the connection.
  bool is_closing() const;
  void gather();
  bool continue_stream(Exchange& exchange);
  void append_piece(BodyPiece piece);
  void render(Exchange& exchange, bool last);
  void render_head(const Exchange& exchange, bool last);
  void append_text(std::string_view text);
  bool is_sending_events() const;
  void write_batch();
  void on_written(const Status& status);
  void finish_if_spent();
  void begin_discard();
  void die();

  ConnectionSet& set_;
  const std::unique_ptr<env::Stream> stream_;
  const env::Peer& peer_;
  const bool is_admitted_;  ///< See env::Network::admits().
  const ConnectionSlot slot_;
  std::shared_ptr<const void> sender_place_;  ///< See Handler::place_for_connection().
  bool probes_only_;  ///< Above the limit for connections: only probes are answered.
  State state_ = State::kHead;

  ReadBuffer in_;
  IncomingRequest request_;
  size_t last_read_bytes_ = 0;
  bool reading_ = false;
  bool advancing_ = false;
  bool input_closed_ = false;  ///< No further requests are accepted.
  bool end_of_input_ = false;  ///< The client has closed its side.
  bool dies_at_end_of_input_ = false;
  bool linger_ = false;  ///< The client may still be sending when we close.

  AnswerQueue answers_;

  // The answers being sent.
  Batch batch_;
  std::vector<std::string_view> parts_;
  bool writing_ = false;

  // -- See Limits::backlog_bytes_per_worker_max.
  size_t answer_backlog_bytes_ = 0;
  size_t counted_backlog_bytes_ = 0;  ///< As the set knows it.

  // -- Timeouts.
  env::MonotonicTime since_;  ///< Start of the idle time, head or body window.
  bool head_began_ = false;   ///< The next head has begun to arrive.
  size_t window_bytes_ = 0;   ///< Size of the body at the start of the window.
  env::MonotonicTime write_began_;
  env::MonotonicTime write_deadline_;
  /// When a client at the lowest allowed rate will have read all events so far.
  env::MonotonicTime events_read_at_{INT64_MIN};
  env::TimerId due_timer_ = 0;
  env::MonotonicTime due_timer_at_ = kNeverDue;
};

}  // namespace multiraft::http

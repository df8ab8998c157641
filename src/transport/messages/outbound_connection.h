#pragma once
// How one worker sends to one node: a queue of batches and the connection that carries them.

#include <memory>
#include <vector>

#include "base/backoff.h"
#include "base/prng.h"
#include "env/peer.h"
#include "transport/connection/connector.h"
#include "transport/connection/frame_reader.h"
#include "transport/context.h"
#include "transport/messages/send_queue.h"
#include "transport/timer.h"

namespace multiraft::transport {

/// Connects when there is something to send, and again after the connection broke.
///
///             queue()            accepted
///     idle ------------> connecting -----> ready
///      ^                   |    ^            |
///      | nothing queued    v    | queue()    v
///      '----------------- waiting <----------'
///                   (the queue is dropped, the receiver is notified)
///
/// When a connection breaks its queue is dropped, since nobody knows how much has arrived. The
/// receiver is notified at once, so that it does not count later messages as lost.
///
/// A connection whose certificates are outdated is renewed without loss: this side ends its output,
/// waits until the other side has read everything and closed, and connects again with its queue.
class OutboundConnection final : public FrameReader::Handler,
                                 public std::enable_shared_from_this<OutboundConnection> {
 public:
  OutboundConnection(std::shared_ptr<Context> context, uint32_t worker, NodeId node,
                     std::vector<env::Address> addresses, std::shared_ptr<SendBudgets> budgets,
                     uint64_t seed);

  /// False if it was not queued (the queue is full, or the record larger than a frame). Counted.
  template <class Record>
  bool queue(const Record& record) {
    return state_ != State::kClosed && added(queue_.add(record));
  }
  /// See WorkerTransport::send() and take_back().
  Status send(wire::Request request);
  bool send(wire::Response response);
  bool take_back(uint64_t request_id) { return queue_.take_back(request_id); }
  /// Sends the queue, at once or after the write under way.
  void flush();

  void connect_if_idle() {
    if (state_ == State::kIdle) connect();
  }
  /// True if the node's release has Feature::kSharedLog.
  bool knows_shared_logs() const;
  bool is_ready() const { return state_ == State::kReady || is_renewing_; }
  bool is_congested() const { return state_ == State::kReady && queue_.has_full_batch(); }
  /// From now on keeps a connection even if there is nothing to send, with regular signs of life.
  void stay_in_contact();
  /// Addresses to try in turn, best first. Closes a connection to any other address.
  void set_addresses(const std::vector<env::Address>& addresses);
  /// The node has connected to this one, so it is alive. `incarnation` identifies its process.
  void node_is_alive(uint64_t incarnation);
  /// Ends for good. If anything was lost the receiver is notified.
  void forget();
  /// Ends for good, without notifying anybody.
  void close();

  // -- FrameReader::Handler: receives how much the other side has read.
  bool on_frame(const wire::FrameHeader& header, SharedBytes payload) override;
  void on_end(const Status& status) override;

 private:
  enum class State : uint8_t { kIdle, kConnecting, kReady, kWaiting, kClosed };

  bool added(bool queued);
  void connect();
  void on_handshake_accepted(Connection dialed);
  void write_next();
  bool may_announce_durable() const;
  bool renew_if_outdated();
  void reconnect();
  void written(const Status& status);
  void watch_silence();
  void set_silence_timer();
  void check_silence();
  bool drop_connection();
  void failed(const Status& why);
  void retry();
  void report(const Status& why);
  void keep_alive();
  void send_boots();
  const env::Address& address() const { return addresses_[next_address_]; }
  bool write_under_way() const { return queue_.writing() || !boots_frame_.empty(); }

  const std::shared_ptr<Context> context_;
  const uint32_t worker_;
  const NodeId node_;
  env::Executor& executor_;
  Counters& counters_;

  std::vector<env::Address> addresses_;
  size_t next_address_ = 0;  ///< The current address, or the one to try next.
  Prng random_;
  State state_ = State::kIdle;
  bool stays_in_contact_ = false;

  SendQueue queue_;

  // -- The connection.
  std::shared_ptr<Connector> connector_;
  std::unique_ptr<env::Stream> stream_;
  const env::AuthenticatedStream* authenticated_ = nullptr;  ///< `stream_`, if it uses TLS.
  bool is_renewing_ = false;  ///< From the end of the output until the next stream is ready.
  std::unique_ptr<FrameReader> reader_;
  nodes::CountedConnection contact_;
  uint64_t incarnation_ = 0;
  Timer retry_timer_;
  Backoff backoff_;
  std::string reported_;  ///< The last problem, to report it only once.

  std::string boots_frame_;  ///< Being sent; first on each connection.
  /// What was already sent on this connection.
  struct {
    uint64_t durable = 0;  ///< See Receiver::durable_sequence().
    uint64_t boots = 0;    ///< See BootTable::changes().
  } announced_;

  // -- Signs of life.
  Timer silence_timer_;
  Timer keepalive_timer_;
  /// Bytes sent on this connection, and when the other side last reported that it had read more.
  struct {
    uint64_t sent = 0;
    uint64_t received = 0;
    env::MonotonicTime progress_at;
  } receipt_;
  uint64_t bytes_at_keepalive_ = 0;
};

}  // namespace multiraft::transport

#include "transport/messages/outbound_connection.h"

#include <algorithm>
#include <array>
#include <utility>

#include "base/assert.h"
#include "base/coverage.h"
#include "base/feature.h"
#include "wire/call_tags.h"

namespace multiraft::transport {
namespace {

constexpr int64_t kBackoffMinNs = 20 * env::kMillisecond;
/// What a busy node needs to accept one connection from each of two peers.
constexpr int64_t kHandshakeTurnNs = 80 * env::kMillisecond;
/// For the small frames that acknowledge what was read.
constexpr size_t kOutboundReadBytes = 512;

}  // namespace

OutboundConnection::OutboundConnection(std::shared_ptr<Context> context, uint32_t worker,
                                       NodeId node, std::vector<env::Address> addresses,
                                       std::shared_ptr<SendBudgets> budgets, uint64_t seed)
    : context_(std::move(context)),
      worker_(worker),
      node_(node),
      executor_(*context_->options.workers[worker]),
      counters_(context_->worker_counters[worker]),
      addresses_(std::move(addresses)),
      random_(seed),
      queue_(std::move(budgets), counters_),
      contact_(context_->nodes.contacts().entry(node)),
      retry_timer_(executor_),
      backoff_(kBackoffMinNs, context_->options.reconnect_backoff_max_ns),
      silence_timer_(executor_),
      keepalive_timer_(executor_) {}

// -- Sending.

bool OutboundConnection::added(bool queued) {
  if (!queued) return false;
  connect_if_idle();
  if (queue_.has_full_batch()) write_next();
  return true;
}

Status OutboundConnection::send(wire::Request request) {
  if (state_ == State::kClosed) {
    return {StatusCode::kUnavailable, "node " + to_string(node_) + " is not known"};
  }
  MR_RETURN_IF_ERROR(wire::fit_request_tags(request.tags, contact_.announced_version()));
  const bool is_write = !is_urgent(request);
  if (is_write && !SendQueue::fits_frame(request)) {
    MR_COVERAGE("record larger than a frame");
    counters_.messages_dropped.add();
    return {StatusCode::kTooLarge, "the request is larger than a frame"};
  }
  const bool connected = is_ready();
  // The client gives up after a few seconds. A write that would wait for most of that is refused.
  const bool late =
      is_write && connected &&
      queue_.write_wait_ns(request, context_->now()) > context_->options.request_wait_max_ns;
  if (late) {
    MR_COVERAGE("forwarded write refused: the connection is too slow");
    counters_.messages_dropped.add();
  }
  if (!late &&
      added(is_write ? queue_.add_write(std::move(request), connected) : queue_.add(request))) {
    return Status::ok();
  }
  return {StatusCode::kOverloaded, "too much data is waiting to be sent to node " +
                                       to_string(node_) +
                                       ": the request was not accepted; try again after a moment"};
}

bool OutboundConnection::send(wire::Response response) {
  wire::fit_response_tags(response.tags, contact_.announced_version());
  return queue(response);
}

void OutboundConnection::flush() {
  queue_.flush();
  write_next();
}

void OutboundConnection::write_next() {
  if (state_ != State::kReady || write_under_way() || renew_if_outdated()) return;
  wire::BatchEncoder* batch = queue_.start_next(context_->now());
  if (batch == nullptr) return;
  const uint64_t durable = context_->options.receivers[worker_]->durable_sequence();
  if (durable > announced_.durable && may_announce_durable()) {
    queue_.add_durable({durable});
    announced_.durable = durable;
  }
  receipt_.sent += batch->frame_bytes();
  watch_silence();
  stream_->write(batch->finish(),
                 if_alive(weak_from_this(), [this](const Status& status) { written(status); }));
}

/// An earlier release would record it for a log with this worker's number, and later miss that log.
bool OutboundConnection::may_announce_durable() const {
  return worker_ == 0 || context_->options.recovered.size() != 1 || knows_shared_logs();
}

bool OutboundConnection::knows_shared_logs() const {
  // Before the handshake, the node may be returning with an earlier release.
  return state_ == State::kReady && has_feature(contact_.announced_version(), Feature::kSharedLog);
}

void OutboundConnection::written(const Status& status) {
  if (state_ != State::kReady) return;
  if (!status) return failed(status);
  queue_.written(context_->now());
  write_next();
}

// -- The connection.

void OutboundConnection::connect() {
  state_ = State::kConnecting;
  // A node that can be reached may be busy with the handshakes of all workers. If they gave up
  // too early, it would spend its time on abandoned ones, and complete none.
  const bool is_reachable = context_->nodes.contacts().contact(node_).connected;
  const int64_t queue_ns = is_reachable ? worker_ * kHandshakeTurnNs : 0;
  connector_ = Connector::start(context_, executor_, address(),
                                context_->hello(wire::ConnectionKind::kMessages, worker_, node_),
                                context_->connect_limit_ns() + queue_ns,
                                if_alive(weak_from_this(), [this](Result<Connection> connection) {
                                  if (state_ != State::kConnecting) return;
                                  if (!connection) return failed(connection.status());
                                  on_handshake_accepted(std::move(*connection));
                                }));
}

/// True if nothing more may be written to this stream.
bool OutboundConnection::renew_if_outdated() {
  if (is_renewing_) return true;
  if (authenticated_ == nullptr || !authenticated_->is_outdated()) return false;
  is_renewing_ = true;
  stream_->shutdown_write();
  retry_timer_.set(context_->now() + context_->silence_limit_ns(), weak_from_this(), [this] {
    failed({StatusCode::kUnavailable, "it has not closed a connection with outdated certificates"});
  });
  return true;
}

void OutboundConnection::reconnect() {
  stream_->close();
  retry_timer_.cancel();
  silence_timer_.cancel();
  keepalive_timer_.cancel();
  connect();
}

void OutboundConnection::on_handshake_accepted(Connection connection) {
  if (is_renewing_ && connection.reply.incarnation != incarnation_) {
    return failed({StatusCode::kUnavailable, "node " + to_string(node_) + " has started again"});
  }
  if (std::exchange(is_renewing_, false)) contact_.close(context_->now());
  connector_.reset();
  stream_ = std::move(connection.stream);
  stream_->prioritize();
  authenticated_ = dynamic_cast<const env::AuthenticatedStream*>(stream_.get());
  incarnation_ = connection.reply.incarnation;
  contact_.announce(connection.reply.cluster_version_max);
  contact_.open(context_->now(), incarnation_);
  state_ = State::kReady;
  context_->nodes.answered_at(node_, address());
  backoff_.reset();
  reported_.clear();
  receipt_ = {};
  announced_ = {};
  reader_ = std::make_unique<FrameReader>(*stream_, *this, kOutboundReadBytes,
                                          wire::kBootRecordsBytesMax);
  reader_->start(weak_from_this());
  // On one connection per pair of nodes: all workers share what one of them learns.
  if (worker_ == 0 && !context_->options.identity.state.empty()) send_boots();
  bytes_at_keepalive_ = 0;
  keep_alive();
  // Messages have waited for the connection, so send them at once.
  flush();
}

void OutboundConnection::stay_in_contact() {
  stays_in_contact_ = true;
  connect_if_idle();
}

/// Sends something that is acknowledged, so that both sides hear from each other.
void OutboundConnection::keep_alive() {
  if (!stays_in_contact_ || context_->options.keepalive_ns == 0) return;
  keepalive_timer_.set(context_->now() + context_->options.keepalive_ns, weak_from_this(), [this] {
    if (state_ != State::kReady) return;
    // Not necessary if anything else is being sent or was sent since the last time.
    if (!write_under_way() && receipt_.sent == bytes_at_keepalive_ && !renew_if_outdated()) {
      send_boots();
    }
    bytes_at_keepalive_ = receipt_.sent;
    keep_alive();
  });
}

/// Sends what is new about other nodes on this connection; the frame may be empty.
void OutboundConnection::send_boots() {
  boots_frame_ = wire::encode(context_->nodes.boots().changes(node_, announced_.boots));
  receipt_.sent += boots_frame_.size();
  watch_silence();
  const std::array<std::string_view, 1> parts = {boots_frame_};
  stream_->write(parts, if_alive(weak_from_this(), [this](Status status) {
                   if (state_ != State::kReady) return;
                   if (!status) return failed(status);
                   boots_frame_.clear();
                   write_next();
                 }));
}

bool OutboundConnection::on_frame(const wire::FrameHeader& header, SharedBytes payload) {
  contact_.heard(context_->now());
  if (header.kind == wire::FrameKind::kBootRecords) {
    std::vector<wire::BootRecord> boots;
    if (Status status = wire::decode(payload, boots); !status) {
      counters_.frames_rejected.add();
      failed(status);
      return false;
    }
    context_->learn(node_, boots);
    return true;
  }
  wire::Received received;
  if (header.kind != wire::FrameKind::kReceived || !wire::decode(payload, received) ||
      received.bytes > receipt_.sent) {
    counters_.frames_rejected.add();
    failed(
        Status(StatusCode::kCorruption,
               "node " + to_string(node_) + " sent data that does not belong on this connection"));
    return false;
  }
  if (received.bytes > receipt_.received) {
    receipt_.received = received.bytes;
    receipt_.progress_at = context_->now();
  }
  return true;
}

void OutboundConnection::on_end(const Status& status) {
  const bool is_orderly = status.code() == StatusCode::kUnavailable;
  is_renewing_&& is_orderly ? reconnect() : failed(status);
}

void OutboundConnection::watch_silence() {
  if (silence_timer_.is_set()) return;
  receipt_.progress_at = context_->now();
  set_silence_timer();
}

void OutboundConnection::set_silence_timer() {
  silence_timer_.set(context_->now() + context_->options.peer_silence_max_ns / 2, weak_from_this(),
                     [this] { check_silence(); });
}

void OutboundConnection::check_silence() {
  if (state_ != State::kReady || receipt_.received == receipt_.sent) return;
  const int64_t silence_ns = context_->now() - receipt_.progress_at;
  if (silence_ns < context_->options.peer_silence_max_ns) return set_silence_timer();
  // Between nearby nodes the allowance for distance is tiny, and must not cost a whole period.
  if (const int64_t limit_ns = context_->silence_limit_ns(); silence_ns < limit_ns) {
    return silence_timer_.set(receipt_.progress_at + limit_ns, weak_from_this(),
                              [this] { check_silence(); });
  }
  MR_COVERAGE("silent peer");
  failed(
      Status(StatusCode::kUnavailable, "node " + to_string(node_) + " at " + address().to_string() +
                                           " has not received anything for " +
                                           std::to_string(silence_ns / env::kMillisecond) + " ms"));
}

/// Closes the connection, if any, and drops the queue. Returns true if there was a connection.
bool OutboundConnection::drop_connection() {
  const bool connected = std::exchange(is_renewing_, false) || state_ == State::kReady;
  if (connector_) connector_->close();
  connector_.reset();
  // Do not destroy it yet: this code may run in one of its callbacks.
  if (stream_) stream_->close();
  retry_timer_.cancel();
  silence_timer_.cancel();
  keepalive_timer_.cancel();
  contact_.close(context_->now());
  queue_.clear();
  boots_frame_.clear();
  return connected;
}

void OutboundConnection::failed(const Status& why) {
  if (state_ != State::kConnecting && state_ != State::kReady) return;
  report(why);
  contact_.failed(context_->now());
  const bool something_lost = state_ == State::kReady || is_renewing_ || !queue_.empty();
  const bool connected = drop_connection();
  // Try the next address. One that worked is tried again first.
  if (!connected) next_address_ = (next_address_ + 1) % addresses_.size();
  state_ = State::kWaiting;
  retry_timer_.set(context_->now() + backoff_.next_ns(random_), weak_from_this(),
                   [this] { retry(); });
  // The last step: the receiver may send again, or even remove this node.
  if (something_lost) context_->options.receivers[worker_]->on_disconnected(node_, connected);
}

void OutboundConnection::report(const Status& why) {
  if (why.message() == reported_) return;
  reported_ = why.message();
  context_->env.event_log().warn("node not reached",
                                 {{"node", to_string(node_)}, {"reason", why.message()}});
}

void OutboundConnection::retry() {
  state_ = State::kIdle;
  if (!queue_.empty() || stays_in_contact_) connect();
}

void OutboundConnection::node_is_alive(uint64_t incarnation) {
  if (state_ == State::kWaiting) {
    MR_COVERAGE("reconnect because the node connected");
    retry_timer_.cancel();
    backoff_.reset();
    retry();
  } else if (state_ == State::kReady && incarnation != incarnation_) {
    // The node was restarted. The connection to its previous process is dead, but a machine that
    // lost its power could not close it.
    MR_COVERAGE("connection to an earlier incarnation");
    failed(Status(StatusCode::kUnavailable, "node " + to_string(node_) + " has started again"));
  }
}

void OutboundConnection::set_addresses(const std::vector<env::Address>& addresses) {
  if (addresses == addresses_ || state_ == State::kClosed) return;
  const auto current = std::find(addresses.begin(), addresses.end(), address());
  const bool stays = current != addresses.end() && state_ == State::kReady;
  const size_t next = stays ? static_cast<size_t>(current - addresses.begin()) : 0;
  addresses_ = addresses;
  next_address_ = next;
  if (stays) return;
  const bool live = state_ != State::kIdle;
  const bool connected = drop_connection();
  state_ = State::kIdle;
  backoff_.reset();
  if (stays_in_contact_) connect();
  if (live) context_->options.receivers[worker_]->on_disconnected(node_, connected);
}

void OutboundConnection::forget() {
  const bool live = state_ != State::kIdle && state_ != State::kClosed;
  const bool connected = drop_connection();
  state_ = State::kClosed;
  if (live) context_->options.receivers[worker_]->on_disconnected(node_, connected);
}

void OutboundConnection::close() {
  drop_connection();
  state_ = State::kClosed;
}

}  // namespace multiraft::transport

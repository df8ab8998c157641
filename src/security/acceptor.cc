#include "security/acceptor.h"

#include <algorithm>
#include <array>
#include <atomic>
#include <map>
#include <set>
#include <utility>

#include "base/assert.h"
#include "base/lifetime.h"
#include "base/limits.h"
#include "security/tls_stream.h"

namespace multiraft::security {
namespace {

/// From the accept to the end of the handshake.
constexpr int64_t kPendingNs = 10 * env::kSecond;
/// Handshakes at a time. Each needs about 60 KB, and 200 KB if the other side tries hard.
constexpr size_t kHandshakesMax = 128;
/// After this time an unfinished handshake gives its place to a connection that waits.
constexpr int64_t kHandshakeGraceNs = 500 * env::kMillisecond;
/// Further places for addresses with few connections, which a flood from others must not delay.
constexpr size_t kReservedHandshakes = 32;
constexpr size_t kFewConnections = 8;
/// Each handshake uses up twice the time that its first step took, and at least this much. The
/// client chooses the key exchange, and some cost ten times as much as others.
constexpr int64_t kHandshakeSpacingNs = env::kMillisecond;
/// A longer step was interrupted, as on a busy or paused machine. Charging for that would keep all
/// new connections waiting for twice the length of the pause.
constexpr int64_t kHandshakeSpacingMaxNs = 40 * env::kMillisecond;
/// How much unused time is saved up.
constexpr int64_t kHandshakeBurstNs = 250 * env::kMillisecond;
/// Holds the usual first message, also with post-quantum keys.
constexpr size_t kFirstBytesMax = 2 * limits::kKiB;
constexpr int64_t kBusyTickNs = 2 * env::kMillisecond;
constexpr int64_t kIdleTickNs = env::kSecond;

/// A plain stream whose first bytes were read already.
class PeekedStream final : public env::Stream {
 public:
  PeekedStream(env::Executor& executor, std::unique_ptr<env::Stream> inner, std::string first)
      : executor_(executor), inner_(std::move(inner)), first_(std::move(first)) {}

  void read_some(std::span<char> buffer, Callback<void(Result<size_t>)> done) override {
    if (first_.empty()) return inner_->read_some(buffer, std::move(done));
    const size_t n = first_.copy(buffer.data(), buffer.size());
    first_.erase(0, n).shrink_to_fit();
    executor_.post(if_alive(lifetime_, [n, done = std::move(done)]() mutable { done(n); }));
  }
  void write(std::span<const std::string_view> parts, Callback<void(Status)> done) override {
    inner_->write(parts, std::move(done));
  }
  void prioritize() override { inner_->prioritize(); }
  void shutdown_write() override { inner_->shutdown_write(); }
  void close() override {
    lifetime_.end();
    inner_->close();
  }
  std::string local_address() const override { return inner_->local_address(); }
  std::string remote_address() const override { return inner_->remote_address(); }
  void move_to(env::Executor& other, Callback<void(std::unique_ptr<Stream>)> ready) override {
    if (first_.empty()) return inner_->move_to(other, std::move(ready));
    inner_->move_to(other, [&other, first = std::move(first_),
                            ready = std::move(ready)](std::unique_ptr<Stream> moved) mutable {
      ready(std::make_unique<PeekedStream>(other, std::move(moved), std::move(first)));
    });
  }

 private:
  env::Executor& executor_;
  const std::unique_ptr<env::Stream> inner_;
  std::string first_;
  Lifetime lifetime_;
};

class TlsAcceptor final : public env::Listener, public Handshaker {
 public:
  TlsAcceptor(env::Environment& env, AcceptorOptions options)
      : env_(env),
        options_(std::move(options)),
        thread_(env.start_executor("tls-" + options_.name)) {}
  ~TlsAcceptor() override { TlsAcceptor::close(); }

  Status listen(const env::Address& address, env::Executor& owner,
                Callback<void(std::unique_ptr<env::Stream>)> on_accept) {
    listened_ = std::make_shared<Arrival>(
        Arrival{options_.name, {}, options_.context, &owner, std::move(on_accept)});
    auto listener = env_.network().listen(
        *thread_, address, [this](std::unique_ptr<env::Stream> s) { accepted(std::move(s)); });
    if (!listener) return listener.status();
    listener_ = std::move(*listener);
    port_ = listener_->port();
    return Status::ok();
  }

  uint16_t port() const override { return port_; }
  env::Executor& thread() override { return *thread_; }

  void take(std::unique_ptr<env::Stream> stream, Arrival arrival) override {
    MR_ASSERT(arrival.first.starts_with(kHandshakeRecord) &&
              arrival.first.size() <= kFirstBytesMax);
    stream->move_to(*thread_, [this, origin = std::make_shared<Arrival>(std::move(arrival))](
                                  std::unique_ptr<env::Stream> moved) {
      if (is_closed_->load()) return;
      Pending& connection = add(std::move(moved), origin);
      connection.first = std::move(origin->first);
      classify(connection);
    });
  }

  void close() override {
    if (is_closed_->exchange(true)) return;
    thread_->run_and_wait([this] {
      listener_.reset();
      thread_->cancel(timer_);
      while (!pending_.empty()) forget(pending_.begin()->second);
    });
    thread_->stop();
  }

 private:
  struct Pending {
    uint64_t id = 0;
    std::shared_ptr<Arrival> origin;
    std::string address;
    std::string source;
    env::MonotonicTime accepted_at;
    env::MonotonicTime began_at;  ///< Its handshake.
    std::string first;            ///< What it has sent first.
    bool is_refused = false;
    std::unique_ptr<TlsSession> session;
    std::unique_ptr<env::Stream> stream;
  };
  /// Ids of connections by their source. No set is empty.
  using BySource = std::map<std::string, std::set<uint64_t>>;

  static void remove(BySource& ids, const Pending& connection) {
    const auto found = ids.find(connection.source);
    if (found == ids.end()) return;
    found->second.erase(connection.id);
    if (found->second.empty()) ids.erase(found);
  }

  Pending& add(std::unique_ptr<env::Stream> stream, std::shared_ptr<Arrival> origin) {
    if (pending_.size() >= options_.pending_max) make_space();
    Pending& connection = pending_[++last_id_];
    connection.id = last_id_;
    connection.origin = std::move(origin);
    connection.address = stream->remote_address();
    connection.source = host_part(connection.address);
    connection.accepted_at = env_.clock().now();
    connection.stream = std::move(stream);
    of_source_[connection.source].insert(connection.id);
    return connection;
  }

  void accepted(std::unique_ptr<env::Stream> stream) {
    Pending& connection = add(std::move(stream), listened_);
    connection.first.resize(kFirstBytesMax);
    connection.stream->read_some(connection.first, [this, &connection](const Result<size_t>& n) {
      if (!n || *n == 0) return forget(connection);
      connection.first.resize(*n);
      classify(connection);
    });
    set_timer();
  }

  void make_space() {
    const auto largest = std::max_element(
        of_source_.begin(), of_source_.end(),
        [](const auto& a, const auto& b) { return a.second.size() < b.second.size(); });
    // Not the oldest: a client that serves its connections in order, and opens each lost one again,
    // would always push out the one that it is about to serve, and none would ever finish.
    const std::set<uint64_t>& ids = largest->second;
    const auto chosen = static_cast<ptrdiff_t>(env_.random_u64() % ids.size());
    drop(pending_.at(*std::next(ids.begin(), chosen)),
         "too many connections wait for their handshake");
  }

  void classify(Pending& connection) {
    if (connection.first[0] == kHandshakeRecord) {
      queued_[connection.source].insert(connection.id);
      return begin_handshakes();
    }
    if (options_.plain_refusal.empty()) {
      return hand_out(connection,
                      std::make_unique<PeekedStream>(*thread_, std::move(connection.stream),
                                                     std::move(connection.first)));
    }
    report(connection, "it does not speak TLS");
    const std::string_view answer = options_.plain_refusal;
    connection.stream->write({&answer, 1},
                             [this, &connection](const Status&) { linger(connection); });
  }

  /// Returns after a moment, so that new connections and answers are seen.
  void begin_handshakes() {
    env::MonotonicTime now = env_.clock().now();
    const env::MonotonicTime until = now + kBusyTickNs;
    next_turn_ = std::max(next_turn_, now + -kHandshakeBurstNs);
    while (!queued_.empty() && next_turn_ <= now && now < until) {
      const auto source = next_source(now);
      if (source == queued_.end()) break;
      last_source_ = source->first;
      // The newest one first: under a flood the older ones have mostly given up.
      begin_handshake(pending_.at(*source->second.rbegin()), now);
      const env::MonotonicTime before = std::exchange(now, env_.clock().now());
      next_turn_ =
          next_turn_ + std::clamp(2 * (now - before), kHandshakeSpacingNs, kHandshakeSpacingMaxNs);
    }
    set_timer();
  }

  /// Whose turn it is; queued_.end() if there is no place for a handshake.
  BySource::iterator next_source(env::MonotonicTime now) {
    if (shaking_.size() >= kHandshakesMax && now - shaking_.begin()->first >= kHandshakeGraceNs) {
      drop(pending_.at(shaking_.begin()->second), "too many unfinished handshakes");
    }
    if (shaking_.size() >= kHandshakesMax + kReservedHandshakes) return queued_.end();
    const auto may_begin = [this](const auto& source) {
      return shaking_.size() < kHandshakesMax ||
             of_source_.at(source.first).size() <= kFewConnections;
    };
    const auto next = std::find_if(queued_.upper_bound(last_source_), queued_.end(), may_begin);
    return next != queued_.end() ? next : std::find_if(queued_.begin(), queued_.end(), may_begin);
  }

  void begin_handshake(Pending& connection, env::MonotonicTime now) {
    auto context = connection.origin->context();
    if (!context) return drop(connection, context.status().message());
    remove(queued_, connection);
    connection.began_at = now;
    shaking_.emplace(now, connection.id);
    connection.session = std::make_unique<TlsSession>(std::move(*context));
    const std::span<char> input = connection.session->input_space(kFirstBytesMax);
    connection.session->commit_input(connection.first.copy(input.data(), input.size()));
    shake_hands(*connection.stream, *connection.session, [this, &connection](const Status& status) {
      if (status) {
        return hand_out(connection, make_tls_stream(*thread_, std::move(connection.stream),
                                                    std::move(connection.session)));
      }
      shaking_.erase({connection.began_at, connection.id});
      connection.session.reset();
      report(connection, status.message());
      linger(connection);
    });
  }

  void hand_out(Pending& connection, std::unique_ptr<env::Stream> stream) {
    const std::shared_ptr<Arrival> origin = connection.origin;
    forget(connection);
    stream->move_to(*origin->owner,
                    [origin, is_closed = is_closed_](std::unique_ptr<env::Stream> moved) {
                      if (!is_closed->load()) origin->on_accept(std::move(moved));
                    });
  }

  /// Closing with unread data would reset the connection, and the refusal might be lost.
  void linger(Pending& connection) {
    connection.stream->shutdown_write();
    discard(connection, 64 * limits::kKiB);
  }

  void discard(Pending& connection, size_t bytes_left) {
    connection.stream->read_some(trash_, [this, &connection, bytes_left](const Result<size_t>& n) {
      if (!n || *n == 0 || *n >= bytes_left) return forget(connection);
      discard(connection, bytes_left - *n);
    });
  }

  void report(Pending& connection, const std::string& why) {
    if (std::exchange(connection.is_refused, true)) return;
    options_.refusals->report(connection.origin->port, connection.address, why);
  }

  void drop(Pending& connection, const std::string& why) {
    report(connection, why);
    forget(connection);
  }

  void forget(Pending& connection) {
    const uint64_t id = connection.id;
    remove(of_source_, connection);
    remove(queued_, connection);
    shaking_.erase({connection.began_at, id});
    pending_.erase(id);
  }

  void set_timer() {
    if (pending_.empty()) return;
    const env::MonotonicTime when =
        env_.clock().now() + (queued_.empty() ? kIdleTickNs : kBusyTickNs);
    if (timer_ != 0 && timer_at_ <= when) return;
    thread_->cancel(timer_);
    timer_at_ = when;
    timer_ = thread_->run_at(when, [this] { tick(); });
  }

  void tick() {
    timer_ = 0;
    const env::MonotonicTime now = env_.clock().now();
    while (!pending_.empty() && now - pending_.begin()->second.accepted_at >= kPendingNs) {
      drop(pending_.begin()->second, "no handshake in time");
    }
    begin_handshakes();
  }

  env::Environment& env_;
  const AcceptorOptions options_;
  /// Shared with the connections that are on their way to their owners.
  const std::shared_ptr<std::atomic<bool>> is_closed_ = std::make_shared<std::atomic<bool>>(false);
  std::shared_ptr<Arrival> listened_;  ///< The origin of the listener's connections.
  const std::unique_ptr<env::Executor> thread_;
  std::unique_ptr<env::Listener> listener_;
  uint16_t port_ = 0;

  // -- Used on the thread only.
  std::map<uint64_t, Pending> pending_;  ///< By id, which is the order of arrival.
  uint64_t last_id_ = 0;
  BySource of_source_;
  BySource queued_;
  std::string last_source_;                                    ///< Whose turn it was.
  std::set<std::pair<env::MonotonicTime, uint64_t>> shaking_;  ///< Began at, id.
  env::MonotonicTime next_turn_;
  env::TimerId timer_ = 0;
  env::MonotonicTime timer_at_;
  std::array<char, 4 * limits::kKiB> trash_{};
};

}  // namespace

std::unique_ptr<Handshaker> Handshaker::start(env::Environment& env, AcceptorOptions options) {
  return std::make_unique<TlsAcceptor>(env, std::move(options));
}

Result<std::unique_ptr<env::Listener>> listen_with_tls(
    env::Environment& env, env::Executor& executor, const env::Address& address,
    AcceptorOptions options, Callback<void(std::unique_ptr<env::Stream>)> on_accept) {
  auto acceptor = std::make_unique<TlsAcceptor>(env, std::move(options));
  MR_RETURN_IF_ERROR(acceptor->listen(address, executor, std::move(on_accept)));
  return std::unique_ptr<env::Listener>(std::move(acceptor));
}

}  // namespace multiraft::security

#include "transport/connection/acceptor.h"

#include <algorithm>
#include <utility>

#include "base/assert.h"
#include "base/cluster_version.h"
#include "base/coverage.h"
#include "env/host_text.h"
#include "transport/connection/lingering_close.h"

namespace multiraft::transport {
namespace {

constexpr size_t kHelloBufferBytes = 4 * limits::kKiB;
/// A node that was refused may still be sending.
constexpr size_t kRefusedBytesMax = 256 * limits::kKiB;
constexpr size_t kIncarnationsRemembered = 8;
/// Above this limit nodes are not remembered, so a second process with the same id is not noticed.
constexpr size_t kNodesRemembered = 16'384;
/// Limits how fast unknown nodes can fill the log.
constexpr int64_t kReportIntervalNs = env::kSecond;
constexpr int64_t kUnknownReportIntervalNs = 100 * env::kMillisecond;

std::string name(NodeId node) { return "node " + to_string(node); }

/// A node that joins from another machine would dial itself at an address such as ":8080". The end
/// of a tunnel connects from this machine, and a forwarded port differs from the node's own.
Status check_own_address(const Context& context, const env::Stream& joining) {
  const auto own = env::Address::parse(context.options.raft_address);
  if (!own || env::names_a_machine(own->host) || own->port != context.options.listen.port) {
    return Status::ok();
  }
  const auto from = env::Address::parse(joining.remote_address());
  const auto to = env::Address::parse(joining.local_address());
  if (!from || !to || !env::names_a_machine(from->host) || from->host == to->host) {
    return Status::ok();
  }
  return {StatusCode::kInvalidArgument,
          name(context.self()) + " advertises the raft address " + context.options.raft_address +
              ", which a node on another machine (" + from->host + ") cannot reach. Restart " +
              name(context.self()) +
              " with -advertise_raft=HOST:PORT and -advertise_api=HOST:PORT, then join again"};
}

}  // namespace

// -- IncarnationTable.

Status IncarnationTable::judge(const wire::Hello& hello, const Context& context) const {
  const NodeId self = context.self();
  const ClusterId cluster = context.cluster();
  if (hello.version_min > wire::kProtocolVersion || hello.version_max < wire::kProtocolVersion) {
    const uint16_t theirs =
        hello.version_min > wire::kProtocolVersion ? hello.version_min : hello.version_max;
    return {StatusCode::kInvalidArgument, name(self) + " speaks protocol version " +
                                              std::to_string(wire::kProtocolVersion) + ", not " +
                                              std::to_string(theirs)};
  }
  if (hello.workers > wire::kWorkersMax) {
    return {StatusCode::kInvalidArgument,
            "a node may have at most " + std::to_string(wire::kWorkersMax) + " workers"};
  }
  if (hello.node.value == 0 || hello.node.value > limits::kNodeIdMax) {
    return {StatusCode::kInvalidArgument, to_string(hello.node) + " is not a node id"};
  }
  if (hello.node == self) {
    if (hello.incarnation == context.options.identity.incarnation) {
      return {StatusCode::kConflict, std::string(kLeadsBack) + " to " + name(self) +
                                         " itself; check which raft address each node advertises"};
    }
    return {StatusCode::kConflict,
            "the id " + to_string(self) + " belongs to this node; every node needs its own"};
  }
  if (hello.to && hello.to != self) {
    return {StatusCode::kConflict, "this is " + name(self) + ", not " + name(hello.to)};
  }
  if (hello.kind == wire::ConnectionKind::kSnapshot && !context.options.snapshot_receiver) {
    return {StatusCode::kInvalidArgument, name(self) + " does not accept snapshots"};
  }
  const bool newcomer = hello.kind == wire::ConnectionKind::kCall && !hello.cluster;
  if (!cluster) {
    return {StatusCode::kUnavailable, name(self) + " is not a member of a cluster yet"};
  }
  if (newcomer) return Status::ok();
  if (hello.cluster != cluster) {
    return {StatusCode::kConflict,
            name(self) + " " + std::string(kOtherCluster) + " than " + name(hello.node)};
  }
  // Calls carry no Raft messages. Even a removed node may ask about its removal, or rejoin.
  if (hello.kind == wire::ConnectionKind::kCall) return Status::ok();
  if (forgotten_.contains(hello.node.value)) {
    return {StatusCode::kNotFound, name(hello.node) + " was removed from the cluster"};
  }
  if (!knows(hello)) {
    MR_COVERAGE("node that is not registered refused");
    return {StatusCode::kUnavailable, name(hello.node) + " with this state directory is not " +
                                          "registered in the cluster, as far as " + name(self) +
                                          " knows"};
  }
  const auto found = known_.find(hello.node.value);
  if (found != known_.end() && std::count(found->second.earlier.begin(),
                                          found->second.earlier.end(), hello.incarnation) > 0) {
    return {StatusCode::kConflict, "another process with the id " + to_string(hello.node) +
                                       " has connected since: two nodes have the same id"};
  }
  return Status::ok();
}

void IncarnationTable::forget(NodeId node) {
  forgotten_.insert(node.value);
  members_.erase(node.value);
}

void IncarnationTable::remember(NodeId node, const StateDirId& state) {
  forgotten_.erase(node.value);
  members_[node.value].state = state;
}

bool IncarnationTable::knows(const wire::Hello& hello) const {
  const auto found = members_.find(hello.node.value);
  if (found == members_.end()) return false;
  return found->second.state.empty() || found->second.state == hello.state;
}

bool IncarnationTable::is_news(NodeId node, const std::string& raft_address) {
  const auto found = members_.find(node.value);
  if (found == members_.end() || found->second.raft_address == raft_address) return false;
  found->second.raft_address = raft_address;
  return true;
}

void IncarnationTable::note(const wire::Hello& hello) {
  // Callers need not be members, so their node id is not authenticated and must not be recorded.
  if (hello.kind == wire::ConnectionKind::kCall) return;
  if (known_.size() >= kNodesRemembered && !known_.contains(hello.node.value)) return;
  const auto [entry, is_new] = known_.try_emplace(hello.node.value);
  Known& known = entry->second;
  if (!is_new && known.incarnation != hello.incarnation) {
    known.earlier.push_back(known.incarnation);
    if (known.earlier.size() > kIncarnationsRemembered) known.earlier.erase(known.earlier.begin());
  }
  known.incarnation = hello.incarnation;
}

// -- PendingHandshake.

/// An accepted connection whose handshake has not completed.
class Acceptor::PendingHandshake final : public FrameReader::Handler,
                                         public std::enable_shared_from_this<PendingHandshake> {
 public:
  PendingHandshake(Acceptor& acceptor, std::unique_ptr<env::Stream> stream)
      : source(source_of(stream->remote_address())),
        acceptor_(acceptor),
        stream_(std::move(stream)),
        is_admitted_(acceptor.context_->env.network().admits(*stream_)),
        reader_(*stream_, *this, kHelloBufferBytes,
                wire::payload_bytes_max(wire::FrameKind::kHello)),
        writer_(*stream_),
        timer_(*acceptor.context_->options.workers[0]),
        lingering_close_(*stream_, writer_, kRefusedBytesMax) {}

  void start() {
    set_timer();
    writer_.start(weak_from_this());
    reader_.start(weak_from_this());
  }

  void close() {
    timer_.cancel();
    if (stream_) stream_->close();
  }

  void leave() {
    close();
    acceptor_.gone(*this);
  }

  std::string remote_address() const { return stream_ ? stream_->remote_address() : ""; }

  const std::string source;                                     ///< Its address, without the port.
  std::optional<std::list<PendingHandshake*>::iterator> place;  ///< While it is a stranger.

  bool on_frame(const wire::FrameHeader& header, SharedBytes payload) override {
    if (answered_) return false;
    if (header.kind == wire::FrameKind::kHello && is_admitted_) {
      if (const auto preview = wire::decode_preview_hello(payload)) {
        refuse_preview(*preview);
        return false;
      }
    }
    wire::Hello hello;
    Status verdict = judge(header, payload, hello);
    if (!verdict) {
      // Another machine may only keep this node from founding a second cluster.
      if (is_admitted_ || hello.cluster != acceptor_.context_->cluster()) {
        acceptor_.unknown(hello, stream_->remote_address());
      }
      refuse(verdict, hello.cluster);
      return false;
    }
    acceptor_.forget_stranger(*this);
    acceptor_.incarnations_.note(hello);
    if (hello.kind != wire::ConnectionKind::kCall &&
        acceptor_.context_->nodes.boots().note(hello)) {
      acceptor_.context_->boots_changed();
    }
    acceptor_.heard(hello);
    answered_ = true;
    writer_.send(wire::encode(acceptor_.context_->reply(Status::ok(), hello.cluster)));
    writer_.when_idle(if_alive(weak_from_this(), [this, hello] { admitted(hello); }));
    return false;
  }

  void on_end(const Status& status) override {
    if (status.code() == StatusCode::kUnavailable || status.code() == StatusCode::kIoError) {
      if (reader_.bytes_read() > 0) acceptor_.refused(status, stream_->remote_address());
      leave();
      return;
    }
    if (answered_) return;
    acceptor_.context_->worker_counters[0].frames_rejected.add();
    refuse(status, {});
  }

 private:
  Status judge(const wire::FrameHeader& header, std::string_view payload, wire::Hello& hello) {
    if (header.kind != wire::FrameKind::kHello) {
      return {StatusCode::kInvalidArgument, "a connection begins with a hello"};
    }
    // In a frame of any version: what counts are the versions that the node supports.
    MR_RETURN_IF_ERROR(wire::decode(payload, hello));
    if (!is_admitted_) {
      return {StatusCode::kInvalidArgument,
              name(acceptor_.context_->self()) +
                  " needs no credentials, so it serves only its own machine. Secure the cluster "
                  "with -security_dir, or on a trusted network start all nodes with -insecure"};
    }
    if (reader_.unread_bytes() > 0) {
      return {StatusCode::kInvalidArgument, "nothing may be sent before the hello is answered"};
    }
    MR_RETURN_IF_ERROR(acceptor_.incarnations_.judge(hello, *acceptor_.context_));
    if (!hello.cluster) MR_RETURN_IF_ERROR(check_own_address(*acceptor_.context_, *stream_));
    // Calls contain no promises. With a call an outdated node finds out what it may do.
    if (hello.kind == wire::ConnectionKind::kCall) return Status::ok();
    MR_RETURN_IF_ERROR(
        acceptor_.context_->nodes.versions().admit(hello.node, hello.cluster_version_max));
    return acceptor_.context_->nodes.boots().judge(hello, known_);
  }

  void refuse(const Status& verdict, ClusterId theirs) {
    send_refusal(verdict, wire::encode(acceptor_.context_->reply(verdict, theirs, known_)));
  }

  void refuse_preview(const wire::Hello& hello) {
    Context& context = *acceptor_.context_;
    if (hello.cluster == context.cluster() && acceptor_.incarnations_.knows(hello)) {
      (void)context.nodes.versions().admit(hello.node, kFirstClusterVersion);  // For health.
    }
    const Status verdict(StatusCode::kUnsupported,
                         name(hello.node) +
                             " runs the 0.1.0 preview, which is too old to take part. Stop all "
                             "nodes and start them with the new release (docs/operate/upgrade.md)");
    send_refusal(verdict, wire::encode_preview_refusal(context.self(), verdict.message()));
  }

  void send_refusal(const Status& verdict, std::string frame) {
    answered_ = true;
    acceptor_.refused(verdict, stream_->remote_address());
    writer_.send(std::move(frame));
    lingering_close_.begin(weak_from_this(), [this] { leave(); });
  }

  void admitted(const wire::Hello& hello) {
    timer_.cancel();
    const auto self = shared_from_this();
    Acceptor& acceptor = acceptor_;
    std::unique_ptr<env::Stream> stream = std::move(stream_);
    acceptor.gone(*this);
    acceptor.admit_(hello, std::move(stream));
  }

  void timed_out() {
    if (answered_) return leave();
    MR_COVERAGE("slow handshake");
    answered_ = true;
    const Status verdict(StatusCode::kUnavailable, "no hello in time");
    acceptor_.refused(verdict, stream_->remote_address());
    // A read is under way, so LingeringClose cannot be used. The other side has sent nothing that a
    // close would lose.
    writer_.send(wire::encode(acceptor_.context_->reply(verdict, {})));
    writer_.when_idle(if_alive(weak_from_this(), [this] { leave(); }));
    set_timer();
  }

  void set_timer() {
    timer_.set(acceptor_.context_->now() + acceptor_.context_->options.handshake_timeout_ns,
               weak_from_this(), [this] { timed_out(); });
  }

  Acceptor& acceptor_;
  std::unique_ptr<env::Stream> stream_;
  const bool is_admitted_;  ///< By the network, which may serve only its own machine.
  FrameReader reader_;
  FrameWriter writer_;
  Timer timer_;
  LingeringClose lingering_close_;
  wire::BootRecord known_;  ///< If its state directory is refused: why.
  bool answered_ = false;   ///< Accepted, or refused for any reason.
};

// -- Acceptor.

Acceptor::Acceptor(std::shared_ptr<Context> context, Admit admit)
    : context_(std::move(context)),
      admit_(std::move(admit)),
      strangers_by_source_(context_->strangers_per_source_max()),
      places_(context_->options.connections_max) {}

Acceptor::~Acceptor() = default;

Status Acceptor::listen() {
  auto listener = context_->env.network().listen(
      *context_->options.workers[0], context_->options.listen,
      if_alive(weak_from_this(),
               [this](std::unique_ptr<env::Stream> stream) { accepted(std::move(stream)); }));
  if (!listener) return listener.status();
  listener_ = std::move(*listener);
  return Status::ok();
}

void Acceptor::accepted(std::unique_ptr<env::Stream> stream) {
  if (closed_) return;
  // A hello needs only one round trip, so the connection that has been silent longest is closed to
  // make space for a new one. Silent connections therefore cannot lock anybody out. Those of one
  // address only replace each other.
  const std::string source(source_of(stream->remote_address()));
  if (strangers_by_source_.full(source)) {
    MR_COVERAGE("too many handshakes of one address");
    turn_away(*oldest(source), "too many unfinished handshakes from one address");
  }
  if (strangers_.size() >= context_->options.handshakes_max) {
    MR_COVERAGE("too many handshakes");
    turn_away(*oldest({}), "too many unfinished handshakes");
  }
  if (places_.full() && !strangers_.empty()) {
    MR_COVERAGE("too many connections: a handshake makes room");
    turn_away(*oldest({}), "too many connections");
  }
  if (places_.full()) {
    MR_COVERAGE("too many connections");
    refused({StatusCode::kOverloaded, "too many connections to the raft port"},
            stream->remote_address());
    return;
  }
  auto handshake = std::make_shared<PendingHandshake>(*this, places_.count(std::move(stream)));
  handshakes_.add(handshake.get(), handshake);
  handshake->place = strangers_.insert(strangers_.end(), handshake.get());
  strangers_by_source_.add(handshake->source);
  handshake->start();
}

Acceptor::PendingHandshake* Acceptor::oldest(std::string_view source) const {
  const auto found =
      std::find_if(strangers_.begin(), strangers_.end(), [&](const PendingHandshake* handshake) {
        return source.empty() || handshake->source == source;
      });
  MR_ASSERT(found != strangers_.end());
  return *found;
}

void Acceptor::turn_away(PendingHandshake& handshake, std::string_view why) {
  refused({StatusCode::kOverloaded, std::string(why)}, handshake.remote_address());
  const std::shared_ptr<PendingHandshake> held = handshakes_.at(&handshake);
  held->leave();
}

void Acceptor::forget_stranger(PendingHandshake& handshake) {
  if (!handshake.place) return;
  strangers_by_source_.remove(handshake.source);
  strangers_.erase(*handshake.place);
  handshake.place.reset();
}

void Acceptor::gone(PendingHandshake& handshake) {
  if (!handshakes_.contains(&handshake)) return;
  forget_stranger(handshake);
  handshakes_.remove(&handshake);
}

void Acceptor::refused(const Status& why, const std::string& whom) {
  context_->worker_counters[0].connections_refused.add();
  const env::MonotonicTime now = context_->now();
  if (now - reported_at_ < kReportIntervalNs) return;
  reported_at_ = now;
  context_->env.event_log().warn("connection refused", {{"from", whom}, {"reason", why.message()}});
}

/// A refused hello may still be interesting: it may come from a node that mistakes this one for a
/// member of its cluster, or from a new member that this node does not know yet.
void Acceptor::unknown(const wire::Hello& hello, const std::string& remote_address) {
  if (!context_->options.on_unknown_caller || hello.kind == wire::ConnectionKind::kCall) return;
  if (!hello.cluster || hello.to != context_->self() || hello.node == context_->self()) return;
  const ClusterId cluster = context_->cluster();
  if (!cluster) return;
  const bool other_cluster = hello.cluster != cluster;
  if (!other_cluster && incarnations_.knows(hello)) return;
  const env::MonotonicTime now = context_->now();
  if (now - unknown_reported_at_ < kUnknownReportIntervalNs) return;
  unknown_reported_at_ = now;
  context_->options.on_unknown_caller({hello.node, remote_address, other_cluster});
  // No other node may be left that knows where the new member is.
  if (other_cluster || !context_->options.on_address) return;
  const auto address = env::Address::parse(hello.raft_address);
  if (address) context_->options.on_address(hello.node, *address);
}

void Acceptor::heard(const wire::Hello& hello) {
  if (hello.kind == wire::ConnectionKind::kCall || hello.raft_address.empty()) return;
  if (!context_->options.on_address || !incarnations_.is_news(hello.node, hello.raft_address))
    return;
  // An address that cannot be parsed is useless; only a newer program would send it.
  const auto address = env::Address::parse(hello.raft_address);
  if (address) context_->options.on_address(hello.node, *address);
}

void Acceptor::close() {
  closed_ = true;
  if (listener_) listener_->close();
  while (!strangers_.empty()) forget_stranger(*strangers_.front());
  for (auto& [number, held] : handshakes_.remove_all()) held->close();
}

}  // namespace multiraft::transport

#include "nodes/gossip/agent.h"

#include <algorithm>
#include <utility>

#include "base/call_operations.h"
#include "base/coverage.h"

namespace multiraft::nodes::gossip {
namespace {

/// How often the transport's contacts are read.
constexpr int64_t kLookNs = 500 * env::kMillisecond;
/// The transport hears from every live node at least once per second. A node that is silent for
/// longer is probed at once, so that it is suspected within three seconds.
constexpr int64_t kSilenceNs = 1'250 * env::kMillisecond;
constexpr int64_t kWatchNs = 30 * env::kSecond;
/// After this many probes without any ack, in which only the transport heard from the members.
constexpr uint64_t kVouchedSuspicious = 5;

// The first byte of a payload between agents.
constexpr char kDigest = kOperationByte<admin_operation::kGossipDigest>;
constexpr char kDelta = kOperationByte<admin_operation::kGossipDelta>;

SharedBytes payload_of(char kind, const std::string& body) {
  return SharedBytes::copy_of(std::string(1, kind) + body);
}

MemberRecord record_of(const AgentOptions& options, const env::DatagramSocket* socket,
                       const NodeFacts& facts) {
  MemberRecord record;
  record.home = options.home;
  if (socket) record.address = env::Address{options.host, socket->port()}.to_string();
  record.facts = encode(facts);
  // Only possible if an operator has configured very long addresses and labels.
  if (record.facts.size() > kFactsBytesMax) {
    NodeFacts brief = facts;
    brief.labels.clear();
    record.facts = encode(brief);
  }
  if (record.facts.size() > kFactsBytesMax) record.facts.clear();
  return record;
}

}  // namespace

bool is_exchange(std::string_view payload) {
  return !payload.empty() && (payload.front() == kDigest || payload.front() == kDelta);
}

uint64_t home_of(const StateDirId& state) { return state.high ^ state.low; }

Agent::Agent(AgentOptions options, env::Environment& env, NodeTable& table, NodeFacts facts)
    : options_(std::move(options)),
      env_(env),
      table_(table),
      thread_(env.start_executor("gossip")),
      codec_(options_.cluster, options_.self, env.random_u64(), options_.keys),
      facts_(std::move(facts)) {
  if (options_.current_keys) codec_.set_keys(options_.current_keys());
  if (options_.has_former_nodes) codec_.set_former_keys(options_.keys);
  const uint64_t seed = env.random_u64();
  thread_->run_and_wait([this, seed] {
    open_socket();
    const env::MonotonicTime now = env_.clock().now();
    // A node may change its record a million times before its incarnation reaches that of its next
    // process.
    constexpr int kChangesBits = 20;
    swim_ = std::make_unique<Swim>(
        options_.swim, options_.self, (options_.boot << kChangesBits) + 1,
        record_of(options_, socket_.get(), facts_), table_.leaders(), seed, now);
    next_look_ = now;
    next_watch_ = now + kWatchNs;
    publish(swim_->self(), true);
    settle();
  });
}

Agent::~Agent() { stop(); }

void Agent::open_socket() {
  auto socket = env_.network().bind_datagrams(
      *thread_, options_.listen,
      [this](const env::Address& from, std::string_view bytes) { receive(from, bytes); });
  if (socket) {
    socket_ = std::move(*socket);
  } else {
    options_.log(true, "gossip: " + socket.status().message() +
                           ". Until this is fixed, this node learns about other nodes more slowly");
  }
}

void Agent::stop() {
  thread_->run_and_wait([this] {
    if (std::exchange(stopped_, true)) return;
    thread_->cancel(timer_);
    swim_->leave(env_.clock().now());
    for (const Swim::Outgoing& out : swim_->take_outgoing()) send(out);
    socket_.reset();
  });
  thread_->stop();
}

// -- What the node passes in.

void Agent::post(Callback<void(Swim&, env::MonotonicTime)> act) {
  thread_->post([this, act = std::move(act)]() mutable {
    if (stopped_) return;
    act(*swim_, env_.clock().now());
    settle();
  });
}

void Agent::set_facts(NodeFacts facts) {
  post([this, facts = std::move(facts)](Swim& swim, env::MonotonicTime now) {
    if (!worth_telling(facts_, facts)) return;
    facts_ = facts;
    swim.set_record(now, record_of(options_, socket_.get(), facts_));
    publish(swim.self(), true);
  });
}

void Agent::set_nodes(std::vector<ListedNode> nodes) {
  post([this, nodes = std::move(nodes)](Swim& swim, env::MonotonicTime now) {
    std::vector<NodeId> ids;
    for (const ListedNode& node : nodes) {
      ids.push_back(node.node);
      NodeFacts facts;
      facts.raft_address = node.raft_address;
      facts.api_address = node.api_address;
      // It probably uses the same port for datagrams. When it is heard it announces the right one.
      swim.introduce(now, node.node, {node.home, node.raft_address, encode(facts)});
    }
    std::sort(ids.begin(), ids.end());
    for (const NodeId former : listed_) {
      if (!std::binary_search(ids.begin(), ids.end(), former)) swim.expel(now, former);
    }
    listed_ = std::move(ids);
  });
}

void Agent::announce(std::vector<LeaderHint> hints) {
  post([hints = std::move(hints)](Swim& swim, env::MonotonicTime now) {
    for (const LeaderHint& hint : hints) swim.announce(now, hint);
  });
}

void Agent::doubt(NodeId node) {
  post([node](Swim& swim, env::MonotonicTime now) { swim.doubt(now, node); });
}

// -- Datagrams and time.

void Agent::receive(const env::Address& from, std::string_view datagram) {
  if (stopped_ || !swim_) return;
  ++counted_.packets_received;
  counted_.bytes_received += datagram.size();
  Packet packet;
  if (const Refusal refusal = codec_.unpack(datagram, packet); refusal != Refusal::kNone) {
    ++counted_.refused[static_cast<size_t>(refusal)];
    return count();
  }
  swim_->receive(env_.clock().now(), packet.from, from, packet.message);
  settle();
}

void Agent::tick() {
  const env::MonotonicTime now = env_.clock().now();
  if (now >= next_look_ && options_.current_keys) codec_.set_keys(options_.current_keys());
  if (now >= next_look_) look_at_contacts(now);
  if (now >= next_watch_) {
    watch_datagrams(now);
    table_.leaders().expire(now);
    for (const NodeId node : swim_->forget_former_members(now)) table_.erase_member(node);
  }
  swim_->tick(now);
  settle();
}

void Agent::look_at_contacts(env::MonotonicTime now) {
  next_look_ = now + kLookNs;
  swim_->set_round_trip(table_.contacts().time_limit_ns(0, 1));
  counted_.members = {};
  counted_.members[static_cast<size_t>(MemberState::kLive)] = 1;
  std::vector<NodeId> silent;
  for (const Swim::Member& member : swim_->members()) {
    const Contact contact = table_.contacts().contact(member.node);
    if (contact.connected && contact.last_heard.ns != INT64_MIN) {
      // Must last until the next look.
      swim_->vouch(member.node, contact.last_heard + kLookNs);
    }
    const env::MonotonicTime heard = std::max(contact.last_heard, member.heard_at);
    if (member.state == MemberState::kLive && heard.ns != INT64_MIN && now - heard > kSilenceNs) {
      silent.push_back(member.node);
    }
    publish(member, false);
    ++counted_.members[static_cast<size_t>(member.state)];
  }
  for (const NodeId node : silent) swim_->doubt(now, node);
}

/// Detects a firewall that lets TCP pass but not UDP. Otherwise nobody would notice: everything
/// works, but news take half a minute.
void Agent::watch_datagrams(env::MonotonicTime now) {
  next_watch_ = now + kWatchNs;
  const SwimStats stats = swim_->stats();
  const bool blocked = stats.acks == watched_.acks &&
                       stats.probes_vouched - watched_.probes_vouched >= kVouchedSuspicious;
  if (blocked && socket_ && !std::exchange(warned_, true)) {
    MR_COVERAGE("gossip: datagrams do not pass");
    options_.log(true, "gossip: other nodes are reachable, but no datagram arrives. Is UDP port " +
                           std::to_string(socket_->port()) + " open between the nodes?");
  }
  if (!blocked) warned_ = false;
  watched_ = stats;
}

void Agent::send(const Swim::Outgoing& out) {
  if (!socket_) return;
  const auto send_datagram = [&](const std::string& datagram) {
    ++counted_.packets_sent;
    counted_.bytes_sent += datagram.size();
    socket_->send(out.to, datagram);
  };
  send_datagram(codec_.pack(out.message));
  if (codec_.has_former_keys()) send_datagram(codec_.pack_for_former(out.message));
}

void Agent::settle() {
  for (const Swim::Outgoing& out : swim_->take_outgoing()) send(out);
  for (const Swim::Event& event : swim_->take_events()) {
    // Any other state of a member was reported by others.
    publish(*swim_->member(event.node), event.now == MemberState::kLive);
    report(event);
  }
  if (const NodeId with = swim_->take_exchange()) exchange(with);
  count();
  const env::MonotonicTime next = std::min({swim_->next_tick(), next_look_, next_watch_});
  if (next == wakes_at_) return;
  thread_->cancel(timer_);
  wakes_at_ = next;
  timer_ = thread_->run_at(next, [this] {
    wakes_at_ = {INT64_MAX};
    if (!stopped_) tick();
  });
}

void Agent::publish(const Swim::Member& member, bool facts_changed) {
  MemberView view;
  if (const auto known = table_.member(member.node)) view = *known;
  view.node = member.node;
  view.state = member.state;
  view.heard_at = member.heard_at;
  if (facts_changed && decode(member.record.facts, view.facts) && member.incarnation != 0) {
    view.told_at = env_.clock().now();
  }
  table_.set_member(std::move(view));
}

void Agent::report(const Swim::Event& event) {
  if (event.before == event.now) return;
  const std::string node = "gossip: node " + to_string(event.node) + " ";
  switch (event.now) {
    case MemberState::kLive:
      return options_.log(false, node + "is live again");
    case MemberState::kSuspect:
      return options_.log(false, node + "does not respond");
    case MemberState::kDead:
      return options_.log(true, node + "is dead: nobody has heard from it");
    case MemberState::kLeft:
      return options_.log(false, node + "has stopped");
    case MemberState::kRemoved:
      return options_.log(false, node + "was removed from the cluster");
  }
}

// -- Exchanges.

void Agent::exchange(NodeId with) {
  options_.ask(with, payload_of(kDigest, encode(swim_->digest())), *thread_,
               [this, with](const Result<CallPayload>& answer) {
                 if (!stopped_) exchanged(with, answer);
               });
}

void Agent::exchanged(NodeId with, const Result<CallPayload>& answer) {
  Delta delta;
  if (!answer || !decode(answer->body.view(), delta)) {
    swim_->exchange_failed(env_.clock().now());
    return settle();
  }
  ++counted_.exchanges;
  const Delta rest = swim_->absorb(env_.clock().now(), delta);
  settle();
  if (rest.updates == Updates()) return;
  options_.ask(with, payload_of(kDelta, encode(rest)), *thread_, [](const Result<CallPayload>&) {});
}

void Agent::on_exchange(SharedBytes payload, Callback<void(StatusCode, CallPayload)> respond) {
  thread_->post([this, payload = std::move(payload), respond = std::move(respond)]() mutable {
    if (stopped_)
      return respond(StatusCode::kUnavailable, SharedBytes::copy_of("this node is shutting down"));
    const std::string_view bytes = payload.view();
    Digest digest;
    Delta delta;
    if (!bytes.empty() && bytes.front() == kDigest && decode(bytes.substr(1), digest)) {
      return respond(StatusCode::kOk, SharedBytes::copy_of(encode(swim_->answer(digest))));
    }
    if (!bytes.empty() && bytes.front() == kDelta && decode(bytes.substr(1), delta)) {
      swim_->absorb(env_.clock().now(), delta);
      settle();
      return respond(StatusCode::kOk, SharedBytes());
    }
    respond(StatusCode::kInvalidArgument, SharedBytes::copy_of("a malformed exchange of gossip"));
  });
}

// -- Statistics.

void Agent::count() {
  counted_.swim = swim_->stats();
  counted_.leader_hints = table_.leaders().size();
  MutexLock lock(mutex_);
  stats_ = counted_;
}

AgentStats Agent::stats() const {
  MutexLock lock(mutex_);
  return stats_;
}

}  // namespace multiraft::nodes::gossip

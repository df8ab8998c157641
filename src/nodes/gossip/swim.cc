#include "nodes/gossip/swim.h"

#include <algorithm>
#include <cmath>
#include <utility>

#include "base/coverage.h"
#include "base/limits.h"

namespace multiraft::nodes::gossip {
namespace {

/// The registry has fewer nodes, but former ones are remembered for a while.
constexpr size_t kMembersMax = 4 * limits::kNodesMax;

/// How many members, on average, start an exchange with a member that returns.
constexpr double kReunions = 4;
constexpr int64_t kReunionNs = 500 * env::kMillisecond;

/// In larger clusters an update comes from so many members that hardly any is missed.
constexpr size_t kAskedBySizeMax = 100;

bool is_alive(MemberState state) {
  return state == MemberState::kLive || state == MemberState::kSuspect;
}

}  // namespace

Swim::Swim(const SwimOptions& options, NodeId self, uint64_t incarnation, MemberRecord record,
           LeaderTable& leaders, uint64_t seed, env::MonotonicTime now)
    : options_(options), leaders_(leaders), random_(seed) {
  self_.node = self;
  self_.incarnation = incarnation;
  self_.from = self;
  self_.record = std::move(record);
  self_.changed_at = now;
  const auto part_of = [this](int64_t interval_ns) {
    return static_cast<int64_t>(random_.below(static_cast<uint64_t>(interval_ns)));
  };
  // Nodes that start together should not probe in step.
  next_probe_ = now + part_of(options_.probe_interval_ns);
  next_gossip_ = now;
  next_exchange_ = now;
  queue(now, update_of(self_, true));
}

const Swim::Member* Swim::member(NodeId node) const {
  if (node == self_.node) return &self_;
  const auto place = places_.find(node.value);
  return place == places_.end() ? nullptr : &members_[place->second];
}

Swim::Member* Swim::find(NodeId node) { return const_cast<Member*>(member(node)); }

Swim::Member& Swim::add(env::MonotonicTime now, NodeId node) {
  places_[node.value] = members_.size();
  Member& member = members_.emplace_back();
  member.node = node;
  member.changed_at = now;
  ++alive_;
  // At a random place in this round, so that new members are not always probed last.
  const size_t place = random_.between(next_probe_place_, probe_order_.size());
  probe_order_.insert(probe_order_.begin() + static_cast<std::ptrdiff_t>(place), node);
  return member;
}

// -- Facts from the caller.

void Swim::set_record(env::MonotonicTime now, MemberRecord record) {
  if (record == self_.record || leaving_) return;
  self_.record = std::move(record);
  ++self_.incarnation;
  queue(now, update_of(self_, true));
}

void Swim::introduce(env::MonotonicTime now, NodeId node, MemberRecord record) {
  has_list_ = true;
  if (node == self_.node) return;
  Member* member = find(node);
  const bool returns = member && member->state == MemberState::kRemoved && record.home != 0 &&
                       member->record.home != record.home;
  const bool is_new = member == nullptr;
  if (is_new) member = &add(now, node);
  member->is_listed = true;
  if (!is_new && !returns) return;
  MemberUpdate update;
  update.record = std::move(record);
  adopt(now, *member, update);
  // It counts as live so that it is probed. Its first message is accepted with any incarnation.
  member->incarnation = 0;
}

void Swim::expel(env::MonotonicTime now, NodeId node) {
  Member* member = find(node);
  if (!member || node == self_.node) return;
  member->is_listed = false;
  if (member->state == MemberState::kRemoved) return;
  set_state(now, *member, MemberState::kRemoved, self_.node);
  queue(now, update_of(*member, true));
}

std::vector<NodeId> Swim::forget_former_members(env::MonotonicTime now) {
  const auto is_former = [&](const Member& member) {
    return !member.is_listed && !is_alive(member.state) &&
           now - std::max(member.changed_at, member.heard_at) >= options_.forget_after_ns;
  };
  std::vector<NodeId> forgotten;
  for (const Member& member : members_) {
    if (is_former(member)) forgotten.push_back(member.node);
  }
  if (forgotten.empty()) return forgotten;
  std::erase_if(members_, is_former);
  places_.clear();
  for (size_t i = 0; i < members_.size(); ++i) places_[members_[i].node.value] = i;
  std::erase_if(probe_order_, [&](NodeId node) { return !places_.contains(node.value); });
  next_probe_place_ = probe_order_.size();  // The next probe starts a new round.
  return forgotten;
}

void Swim::announce(env::MonotonicTime now, const LeaderHint& hint) {
  if (!leaders_.learn(hint, now)) return;
  std::string bytes;
  encode(hint, bytes);
  if (queue_.empty()) next_gossip_ = std::max(next_gossip_, now);
  queue_.put(hint.group, std::move(bytes));
}

void Swim::vouch(NodeId node, env::MonotonicTime at) {
  Member* member = find(node);
  if (member) member->vouched_at = std::max(member->vouched_at, at);
}

void Swim::doubt(env::MonotonicTime now, NodeId node) {
  Member* member = find(node);
  if (!member || node == self_.node) return;
  member->vouched_at = {INT64_MIN};
  const bool probing = std::any_of(probes_.begin(), probes_.end(),
                                   [&](const Probe& probe) { return probe.target == node; });
  if (member->state == MemberState::kLive && !probing) start_probe(now, *member);
}

void Swim::leave(env::MonotonicTime now) {
  leaving_ = true;
  self_.state = MemberState::kLeft;
  queue(now, update_of(self_, false));
  constexpr size_t kToldMax = 16;
  const auto alive = [](const Member& member) { return is_alive(member.state); };
  for (const Member* member : choose(kToldMax, alive)) send(member->address, Message());
}

// -- Messages of others.

void Swim::receive(env::MonotonicTime now, NodeId from, const env::Address& address,
                   std::string_view bytes) {
  Message message;
  if (!decode(bytes, message)) {
    ++stats_.malformed;
    return;
  }
  if (leaving_) return;
  // Process the updates first, so that the answer already reflects them.
  apply(now, message.updates, false);
  Member* sender = find(from);
  if (sender) sender->heard_at = now;
  switch (message.kind) {
    case MessageKind::kPing:
      // Meant for another node that used this address before.
      if (message.target != self_.node) return;
      return send(address, {MessageKind::kAck, message.sequence}, sender);
    case MessageKind::kAck:
      return ack(now, message.sequence);
    case MessageKind::kNack:
      return nack(message.sequence);
    case MessageKind::kPingRequest:
      return relay(now, message, address);
    case MessageKind::kUpdates:
      return;
  }
}

void Swim::apply(env::MonotonicTime now, const Updates& updates, bool from_exchange) {
  for (const MemberUpdate& update : updates.members) apply(now, update, from_exchange);
  for (const LeaderHint& hint : updates.leaders) announce(now, hint);
}

void Swim::apply(env::MonotonicTime now, const MemberUpdate& update, bool from_exchange) {
  if (update.node == self_.node) return hear_of_self(now, update);
  Member* member = find(update.node);
  if (!member) {
    // Without a record the node can be neither contacted nor described. An exchange will bring it.
    if (!update.has_record || members_.size() >= kMembersMax) return;
    // Nodes forget a former member at different times, and must not remind each other of it.
    if (has_list_ && !is_alive(update.state)) return;
    member = &add(now, update.node);
  }
  const bool same_home = update.record.home == member->record.home;
  if (member->state == MemberState::kRemoved && (same_home || !update.has_record)) return;
  if (update.state == MemberState::kRemoved) {
    if (!same_home && member->record.home != 0) return;  // From an earlier disk of this node.
    set_state(now, *member, MemberState::kRemoved, update.from);
    return queue(now, update);
  }
  if (update.incarnation < member->incarnation) return;
  // An exchange may contain old news about a member that has returned, so it gets a chance to
  // object, unless nothing else is known about it.
  const bool may_object =
      from_exchange && member->incarnation != 0 && member->state == MemberState::kLive;
  const bool newer = update.incarnation > member->incarnation;
  if (update.has_record && (newer || member->record_is_old)) {
    adopt(now, *member, update);
    if (update.state == MemberState::kLive) queue(now, update);
  } else if (newer) {
    member->incarnation = update.incarnation;
    member->record_is_old = true;
  }
  if (update.state <= member->state) {
    const auto suspicion = suspicions_.find(update.node.value);
    if (update.state != MemberState::kSuspect || suspicion == suspicions_.end()) return;
    if (suspicion->second.confirm(update.from)) queue(now, update);
    return;
  }
  if (update.state == MemberState::kSuspect || (update.state == MemberState::kDead && may_object)) {
    return suspect(now, *member, update.from);
  }
  set_state(now, *member, update.state, update.from);
  queue(now, update_of(*member, false));
}

/// A new incarnation always starts as a live member.
void Swim::adopt(env::MonotonicTime now, Member& member, const MemberUpdate& update) {
  member.incarnation = update.incarnation;
  member.record = update.record;
  member.record_is_old = false;
  const auto address = env::Address::parse(member.record.address);
  member.address = address ? *address : env::Address();
  // The member was cut off, and nobody sends old updates again. So some of the members that see it
  // return compare everything with it.
  if (!is_alive(member.state) && random_.chance(kReunions / static_cast<double>(size()))) {
    exchange_next_ = member.node;
    next_exchange_ = std::min(next_exchange_, now + kReunionNs);
  }
  set_state(now, member, MemberState::kLive, member.node);
}

void Swim::set_state(env::MonotonicTime now, Member& member, MemberState state, NodeId from) {
  const MemberState before = std::exchange(member.state, state);
  alive_ -= is_alive(before) ? 1 : 0;
  alive_ += is_alive(state) ? 1 : 0;
  member.from = from;
  if (before != state) member.changed_at = now;
  if (state != MemberState::kSuspect) suspicions_.erase(member.node.value);
  events_.push_back({member.node, before, state});
}

void Swim::suspect(env::MonotonicTime now, Member& member, NodeId from) {
  ++stats_.suspicions;
  set_state(now, member, MemberState::kSuspect, from);
  suspicions_.insert_or_assign(member.node.value, Suspicion(now, suspicion_timeouts(), from));
  queue(now, update_of(member, false));
}

Suspicion::Timeouts Swim::suspicion_timeouts() const {
  const double scale = std::max(1.0, std::log10(static_cast<double>(size())));
  // The suspicion must reach the member and its refutation must return, perhaps through others.
  const auto scaled = [this, scale](int64_t ns) {
    return static_cast<int64_t>(scale * static_cast<double>(ns + 2 * round_trip_ns_));
  };
  // All except this node and the suspected one.
  const size_t others = size() > 2 ? size() - 2 : 0;
  return {scaled(options_.suspicion_min_ns), scaled(options_.suspicion_max_ns),
          others < options_.confirmations ? 0 : options_.confirmations};
}

void Swim::hear_of_self(env::MonotonicTime now, const MemberUpdate& update) {
  if (update.state == MemberState::kRemoved && update.record.home == self_.record.home) {
    // Removal is decided elsewhere; a node cannot object to it.
    MR_COVERAGE("gossip: node hears of its removal");
    return;
  }
  if (update.incarnation < self_.incarnation) {
    // The sender has missed that this node objected.
    if (update.state != MemberState::kLive) queue(now, update_of(self_, true));
    return;
  }
  const bool is_own = update.state == MemberState::kLive && update.record == self_.record;
  if (is_own && update.incarnation == self_.incarnation) return;
  if (update.state != MemberState::kLive) {
    ++stats_.refutations;
    add_awareness(1);  // Others missed its answers, so it may be slow.
  }
  self_.incarnation = update.incarnation + 1;
  queue(now, update_of(self_, true));
}

MemberUpdate Swim::update_of(const Member& member, bool with_record) const {
  MemberUpdate update{member.node, member.incarnation, member.state, member.from, with_record, {}};
  if (with_record) update.record = member.record;
  return update;
}

void Swim::queue(env::MonotonicTime now, const MemberUpdate& update) {
  std::string bytes;
  encode(update, bytes);
  if (queue_.empty()) next_gossip_ = std::max(next_gossip_, now);
  queue_.put(update.node, std::move(bytes));
}

// -- Time.

void Swim::tick(env::MonotonicTime now) {
  tend_probes(now);
  std::vector<NodeId> ended;
  std::vector<NodeId> asked;
  for (auto& [node, suspicion] : suspicions_) {
    if (suspicion.deadline() <= now) {
      ended.push_back(NodeId(node));
    } else if (suspicion.ask_at() <= now) {
      suspicion.count_ask();
      asked.push_back(NodeId(node));
    }
  }
  // Sorted, because the order of the table is not repeatable.
  std::sort(ended.begin(), ended.end());
  std::sort(asked.begin(), asked.end());
  for (const NodeId node : asked) {
    if (size() <= kAskedBySizeMax) ping(*find(node));
  }
  for (const NodeId node : ended) {
    Member& member = *find(node);
    set_state(now, member, MemberState::kDead, self_.node);
    queue(now, update_of(member, false));
  }
  if (now >= next_gossip_) gossip(now);
  if (now >= next_exchange_) choose_exchange(now);
}

env::MonotonicTime Swim::next_tick() const {
  env::MonotonicTime next = std::min(next_probe_, next_exchange_);
  if (!queue_.empty()) next = std::min(next, next_gossip_);
  for (const Probe& probe : probes_) {
    next = std::min(next, probe.relayed ? probe.deadline : probe.timeout_at);
  }
  for (const Relay& relay : relays_) {
    next = std::min(next, relay.nacked ? relay.deadline : relay.nack_at);
  }
  for (const auto& [node, suspicion] : suspicions_) {
    next = std::min({next, suspicion.deadline(), suspicion.ask_at()});
  }
  return next;
}

SwimStats Swim::stats() const {
  SwimStats stats = stats_;
  stats.awareness = awareness_;
  return stats;
}

}  // namespace multiraft::nodes::gossip

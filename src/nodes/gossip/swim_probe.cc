// The failure detector of Swim.

#include <algorithm>

#include "nodes/gossip/swim.h"

#include "base/small_limits.h"

namespace multiraft::nodes::gossip {
namespace {

/// A relay without an ack reports that before the node that asked gives up.
constexpr int64_t kNackPercent = 80;

}  // namespace

void Swim::tend_probes(env::MonotonicTime now) {
  for (Relay& relay : relays_) {
    if (relay.nacked || relay.nack_at > now) continue;
    relay.nacked = true;
    send(relay.asker, {MessageKind::kNack, relay.asker_sequence});
  }
  std::erase_if(relays_, [now](const Relay& relay) { return relay.deadline <= now; });

  std::vector<Probe> ended;
  for (Probe& probe : probes_) {
    if (probe.deadline <= now) {
      ended.push_back(probe);
    } else if (!probe.relayed && probe.timeout_at <= now) {
      ask_relays(probe);
    }
  }
  std::erase_if(probes_, [now](const Probe& probe) { return probe.deadline <= now; });
  for (const Probe& probe : ended) end_probe(now, probe);

  if (now < next_probe_) return;
  next_probe_ = now + options_.probe_interval_ns * (awareness_ + 1);
  if (Member* target = next_to_probe()) start_probe(now, *target);
  try_a_dead_one();
}

/// Members are probed one after the other, in a new random order for each round. This limits the
/// time until a failure is noticed, and spreads the probes evenly.
Swim::Member* Swim::next_to_probe() {
  for (size_t tried = 0; tried < members_.size(); ++tried) {
    if (next_probe_place_ >= probe_order_.size()) {
      for (size_t i = probe_order_.size(); i > 1; --i) {
        std::swap(probe_order_[i - 1], probe_order_[random_.below(i)]);
      }
      next_probe_place_ = 0;
    }
    Member* member = find(probe_order_[next_probe_place_++]);
    if (member->state == MemberState::kLive || member->state == MemberState::kSuspect) {
      return member;
    }
  }
  return nullptr;
}

void Swim::start_probe(env::MonotonicTime now, Member& target) {
  ++stats_.probes;
  Probe probe;
  probe.sequence = ping(target);
  probe.target = target.node;
  probe.started = now;
  const int64_t patience = awareness_ + 1;
  // The direct ping takes one round trip, and the one through a relay then takes two.
  probe.timeout_at = now + options_.probe_timeout_ns * patience + round_trip_ns_;
  probe.deadline = now + options_.probe_interval_ns * patience + 3 * round_trip_ns_;
  probes_.push_back(probe);
}

/// Nobody announces the end of a network partition. So dead members are pinged now and then, and
/// learn that they are believed to be dead.
void Swim::try_a_dead_one() {
  const auto dead = [](const Member& member) { return member.state == MemberState::kDead; };
  for (const Member* member : choose(1, dead)) ping(*member);
}

uint64_t Swim::ping(const Member& member) {
  send(member.address, {MessageKind::kPing, next_sequence_, member.node}, &member);
  return next_sequence_++;
}

void Swim::ask_relays(Probe& probe) {
  probe.relayed = true;
  const Member* target = find(probe.target);
  if (!target || target->address.port == 0) return;
  const auto fit = [&](const Member& member) {
    return member.state == MemberState::kLive && member.node != probe.target &&
           member.address.port != 0;
  };
  for (const Member* member : choose(options_.relays, fit)) {
    send(member->address,
         {MessageKind::kPingRequest, probe.sequence, probe.target, target->record.address});
    ++probe.relays;
  }
}

void Swim::end_probe(env::MonotonicTime now, const Probe& probe) {
  Member* target = find(probe.target);
  if (!target || leaving_) return;
  if (target->vouched_at.ns != INT64_MIN && now - target->vouched_at <= options_.vouched_ns) {
    ++stats_.probes_vouched;
    return;
  }
  ++stats_.probes_failed;
  // Relays that are alive answer, with an ack or a nack. If they do not, this node itself probably
  // has a problem.
  add_awareness(probe.relays == 0 ? 1 : static_cast<int64_t>(probe.relays - probe.nacks));
  if (target->state == MemberState::kLive) {
    suspect(now, *target, self_.node);
  } else if (const auto suspicion = suspicions_.find(probe.target.value);
             suspicion != suspicions_.end() && suspicion->second.confirm(self_.node)) {
    MemberUpdate update = update_of(*target, false);
    update.from = self_.node;
    queue(now, update);
  }
}

void Swim::ack(env::MonotonicTime now, uint64_t sequence) {
  const auto probe = std::find_if(probes_.begin(), probes_.end(),
                                  [&](const Probe& p) { return p.sequence == sequence; });
  if (probe != probes_.end()) {
    if (!probe->relayed) {
      ++stats_.acks;
      stats_.round_trips.record(now - probe->started);
    }
    probes_.erase(probe);
    add_awareness(-1);
    return;
  }
  const auto relay = std::find_if(relays_.begin(), relays_.end(),
                                  [&](const Relay& r) { return r.sequence == sequence; });
  if (relay == relays_.end()) return;
  send(relay->asker, {MessageKind::kAck, relay->asker_sequence});
  relays_.erase(relay);
}

void Swim::nack(uint64_t sequence) {
  for (Probe& probe : probes_) {
    if (probe.sequence == sequence && probe.nacks < probe.relays) ++probe.nacks;
  }
}

void Swim::relay(env::MonotonicTime now, const Message& request, const env::Address& asker) {
  constexpr size_t kRelaysMax = 1'024;
  const auto address = env::Address::parse(request.address);
  if (!address || address->port == 0 || relays_.size() >= limit_of("relayed probes", kRelaysMax))
    return;
  Relay relay;
  relay.sequence = next_sequence_++;
  relay.asker = asker;
  relay.asker_sequence = request.sequence;
  relay.nack_at = now + options_.probe_timeout_ns * kNackPercent / 100 + round_trip_ns_;
  relay.deadline = now + options_.probe_interval_ns + round_trip_ns_;
  relays_.push_back(relay);
  send(*address, {MessageKind::kPing, relay.sequence, request.target}, find(request.target));
}

void Swim::add_awareness(int64_t delta) {
  const int64_t score = static_cast<int64_t>(awareness_) + delta;
  awareness_ = static_cast<uint32_t>(
      std::clamp<int64_t>(score, 0, static_cast<int64_t>(options_.awareness_max) - 1));
}

}  // namespace multiraft::nodes::gossip

// How Swim spreads updates and compares everything it knows with others.

#include <algorithm>
#include <cmath>
#include <utility>

#include "nodes/gossip/packet.h"
#include "nodes/gossip/swim.h"

namespace multiraft::nodes::gossip {
namespace {

/// Packets to one member in one period, while many updates are waiting.
constexpr size_t kPacketsPerMemberMax = 8;
/// The interval until the first successful exchange.
constexpr int64_t kFirstExchangeNs = 1 * env::kSecond;
constexpr size_t kSmallCluster = 32;

bool is_newer(const Digest::Member& news, const Digest::Member& than) {
  // The digest does not say which state directory was removed, so both sides send their news.
  if ((news.state == MemberState::kRemoved) != (than.state == MemberState::kRemoved)) return true;
  return std::pair(news.incarnation, news.state) > std::pair(than.incarnation, than.state);
}

}  // namespace

std::vector<const Swim::Member*> Swim::choose(size_t count,
                                              absl::FunctionRef<bool(const Member&)> accept) {
  std::vector<const Member*> chosen;
  if (members_.empty()) return chosen;
  // In a large cluster a few random tries usually find enough; otherwise check all members.
  if (members_.size() > kSmallCluster) {
    for (size_t tries = 4 * count; tries > 0 && chosen.size() < count; --tries) {
      const Member& member = members_[random_.below(members_.size())];
      if (!accept(member)) continue;
      if (std::find(chosen.begin(), chosen.end(), &member) == chosen.end()) {
        chosen.push_back(&member);
      }
    }
    if (chosen.size() == count) return chosen;
    chosen.clear();
  }
  for (const Member& member : members_) {
    if (accept(member)) chosen.push_back(&member);
  }
  for (size_t i = 0; i < std::min(count, chosen.size()); ++i) {
    std::swap(chosen[i], chosen[random_.between(i, chosen.size() - 1)]);
  }
  if (chosen.size() > count) chosen.resize(count);
  return chosen;
}

void Swim::send(const env::Address& to, const Message& head, const Member* about) {
  if (to.port == 0) return;
  std::string message = encode_head(head);
  // A member that is believed to be dead must learn this to be able to object.
  if (about && about->state != MemberState::kLive && about->node != self_.node) {
    encode(update_of(*about, about->state == MemberState::kRemoved), message);
  }
  queue_.take(kMessageBytesMax - message.size(), transmits_max(), message);
  outgoing_.push_back({to, std::move(message)});
}

uint32_t Swim::transmits_max() const {
  const double digits = std::ceil(std::log10(static_cast<double>(size() + 1)));
  // One more time than would be enough without any loss.
  return options_.retransmit_factor * (static_cast<uint32_t>(digits) + 1);
}

void Swim::gossip(env::MonotonicTime now) {
  next_gossip_ = now + options_.gossip_interval_ns;
  if (queue_.empty()) return;
  const auto fit = [&](const Member& member) {
    const bool recently_alive = member.state == MemberState::kLive ||
                                member.state == MemberState::kSuspect ||
                                now - member.changed_at < options_.gossip_to_dead_ns;
    return recently_alive && member.address.port != 0;
  };
  const size_t packets = std::min(kPacketsPerMemberMax, queue_.bytes() / kMessageBytesMax + 1);
  if (size() <= 2 * options_.fanout + 1) {
    // Among few members a random choice misses one too often, and there may be no second path to
    // it. So all get the same packets, which takes about as many transmissions.
    const std::vector<const Member*> all = choose(size(), fit);
    for (size_t i = 0; i < packets && !all.empty() && !queue_.empty(); ++i) {
      const auto periods = static_cast<uint32_t>((transmits_max() + all.size() - 1) / all.size());
      std::string message = encode_head(Message());
      queue_.take(kMessageBytesMax - message.size(), periods, message);
      for (const Member* member : all) outgoing_.push_back({member->address, message});
    }
    return;
  }
  for (const Member* member : choose(options_.fanout, fit)) {
    for (size_t i = 0; i < packets && !queue_.empty(); ++i) send(member->address, Message());
  }
}

void Swim::choose_exchange(env::MonotonicTime now) {
  const auto alive = [](const Member& member) { return member.state == MemberState::kLive; };
  const std::vector<const Member*> chosen = choose(1, alive);
  if (!chosen.empty()) exchange_with_ = chosen.front()->node;
  if (exchange_next_) exchange_with_ = std::exchange(exchange_next_, NodeId());
  // With n members there are n exchanges per interval. About log(n) of them are enough to spread
  // news that gossip has missed.
  const double scale =
      size() <= kSmallCluster ? 1 : std::log2(static_cast<double>(size()) / kSmallCluster) + 1;
  const bool alone = std::all_of(members_.begin(), members_.end(),
                                 [](const Member& member) { return member.incarnation == 0; });
  next_exchange_ =
      now +
      (alone ? kFirstExchangeNs
             : static_cast<int64_t>(scale * static_cast<double>(options_.exchange_interval_ns)));
}

void Swim::exchange_failed(env::MonotonicTime now) {
  next_exchange_ = std::min(next_exchange_, now + options_.probe_interval_ns);
}

// -- Anti-entropy.

Digest Swim::digest() const {
  Digest digest;
  digest.members.reserve(members_.size() + 1);
  digest.members.push_back({self_.node, self_.incarnation, self_.state});
  for (const Member& member : members_) {
    // If our record is outdated, ask for the newer one by announcing no incarnation.
    digest.members.push_back(
        {member.node, member.record_is_old ? 0 : member.incarnation, member.state});
  }
  digest.leaders = leaders_.digest();
  return digest;
}

Delta Swim::answer(const Digest& theirs) const {
  Delta delta;
  absl::flat_hash_map<uint64_t, const Digest::Member*> listed;
  for (const Digest::Member& member : theirs.members) {
    listed[member.node.value] = &member;
    const Member* ours = this->member(member.node);
    if (!ours || is_newer(member, {ours->node, ours->incarnation, ours->state})) {
      delta.wanted_members.push_back(member.node);
    }
  }
  const auto offer = [&](const Member& ours) {
    if (ours.incarnation == 0) return;  // Nothing is known about it here.
    const auto found = listed.find(ours.node.value);
    const Digest::Member news{ours.node, ours.incarnation, ours.state};
    if (found != listed.end() && !is_newer(news, *found->second)) return;
    delta.updates.members.push_back(update_of(ours, true));
  };
  offer(self_);
  for (const Member& member : members_) offer(member);
  const LeaderTable::Digest leaders = leaders_.digest();
  for (size_t bucket = 0; bucket < leaders.size(); ++bucket) {
    if (leaders[bucket] == theirs.leaders[bucket]) continue;
    const auto number = static_cast<uint8_t>(bucket);
    delta.wanted_leaders.push_back(number);
    const std::vector<LeaderHint> hints = leaders_.in_bucket(number);
    delta.updates.leaders.insert(delta.updates.leaders.end(), hints.begin(), hints.end());
  }
  return delta;
}

Delta Swim::absorb(env::MonotonicTime now, const Delta& delta) {
  Delta reply;
  // Collect these before the updates are applied, or we would send back what we just received.
  for (const uint8_t bucket : delta.wanted_leaders) {
    const std::vector<LeaderHint> hints = leaders_.in_bucket(bucket);
    reply.updates.leaders.insert(reply.updates.leaders.end(), hints.begin(), hints.end());
  }
  for (const NodeId node : delta.wanted_members) {
    const Member* member = find(node);
    if (member && member->incarnation != 0) {
      reply.updates.members.push_back(update_of(*member, true));
    }
  }
  if (!leaving_) apply(now, delta.updates, true);
  return reply;
}

}  // namespace multiraft::nodes::gossip

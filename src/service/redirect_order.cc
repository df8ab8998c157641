#include "service/redirect_order.h"

#include <algorithm>
#include <utility>

namespace multiraft::service {
namespace {

/// A live node with a connection in use is heard from several times within this time.
constexpr int64_t kHeardWithinNs = 3 * env::kSecond;
/// How long a failure counts. Without traffic nobody tries to reach the node again, so it may be
/// back without being noticed.
constexpr int64_t kDeadForNs = 10 * env::kSecond;

enum class Rank : uint8_t { kAlive, kUnknown, kFailedBefore, kDead };

Rank rank_of(const nodes::Contact& contact, env::MonotonicTime now) {
  if (contact.alive(now, kHeardWithinNs)) return Rank::kAlive;
  if (contact.connected || contact.last_failed.ns == INT64_MIN) return Rank::kUnknown;
  return now - contact.last_failed <= kDeadForNs ? Rank::kDead : Rank::kFailedBefore;
}

}  // namespace

std::vector<MemberAddress> order_for_redirect(std::vector<MemberAddress> members,
                                              const std::function<nodes::Contact(NodeId)>& contact,
                                              env::MonotonicTime now, uint64_t turn,
                                              NodeId leader) {
  if (members.empty()) return members;
  const auto first = static_cast<std::ptrdiff_t>(turn % members.size());
  std::rotate(members.begin(), members.begin() + first, members.end());
  std::vector<std::pair<Rank, MemberAddress>> ranked;
  for (MemberAddress& member : members) {
    const Rank rank = rank_of(contact(member.node), now);
    if (rank != Rank::kDead) ranked.emplace_back(rank, std::move(member));
  }
  std::stable_sort(ranked.begin(), ranked.end(), [&](const auto& a, const auto& b) {
    const bool a_leads = leader && a.second.node == leader;
    const bool b_leads = leader && b.second.node == leader;
    return a_leads != b_leads ? a_leads : a.first < b.first;
  });
  members.clear();
  for (auto& [rank, member] : ranked) members.push_back(std::move(member));
  return members;
}

ReplicaId newest_replica_on(const registry::GroupRecord& group, NodeId node) {
  ReplicaId newest;
  for (const registry::MemberRecord& member : group.members) {
    if (member.replica.node() == node && member.replica.serial() >= newest.serial())
      newest = member.replica;
  }
  return newest;
}

RedirectChoice redirect_choice(const registry::GroupRecord& group, NodeId self, NodeId other,
                               NodeId leader, std::span<const NodeId> with_state) {
  // A node is listed twice while its replica is replaced, for example after a lost disk. A hint
  // that it leads may then refer to the old replica.
  const auto is_there = [other](const auto& member) { return member.replica.node() == other; };
  if (other == leader && std::ranges::count_if(group.members, is_there) == 1)
    return RedirectChoice::kLeader;
  const bool stays = group.member_on(other) != nullptr;
  if (std::ranges::count(with_state, other) > 0)
    return stays ? RedirectChoice::kStayingWithState : RedirectChoice::kLeavingWithState;
  // The other member may lack the state too. Redirects to older replicas cannot form a loop.
  const ReplicaId own = newest_replica_on(group, self);
  if (own && newest_replica_on(group, other).serial() > own.serial())
    return RedirectChoice::kMayRedirectBack;
  return stays ? RedirectChoice::kStaying : RedirectChoice::kLeaving;
}

}  // namespace multiraft::service

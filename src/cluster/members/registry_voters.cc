#include "cluster/members/registry_voters.h"

#include <algorithm>
#include <tuple>

#include "base/sorted_ids.h"
#include "registry/node_choice.h"

namespace multiraft::cluster {
namespace {

using placement::Holder;
using placement::Presence;

struct Candidate {
  ReplicaId id;
  bool voter;
  Health health;

  /// A silent voter may be restarting, and keeps its place. A silent learner is only better than a
  /// dead member, which is how Fit ranks a departing one.
  Holder holder() const {
    const Presence presence = health == Health::kDead               ? Presence::kDead
                              : health == Health::kSilent && !voter ? Presence::kDeparting
                                                                    : Presence::kLive;
    return {id.node(), placement::Role::kVoter, presence};
  }
};

std::vector<Holder> holders_of(const std::vector<Candidate>& candidates) {
  std::vector<Holder> holders;
  holders.reserve(candidates.size());
  for (const Candidate& candidate : candidates) holders.push_back(candidate.holder());
  return holders;
}

/// The best `size` candidates, or the best three if only they survive the loss of any zone.
std::vector<Candidate> choose_best(std::vector<Candidate> candidates, size_t size, ReplicaId leader,
                                   const placement::Topology& topology) {
  const auto rank = [&](const Candidate& c) {
    const int health = static_cast<int>(c.health);
    return std::tuple(c.id != leader, health, !c.voter, c.id.serial());
  };
  std::ranges::sort(candidates, {}, rank);
  std::vector<Candidate> best;
  if (!candidates.empty() && candidates.front().id == leader) {
    best.push_back(candidates.front());
    candidates.erase(candidates.begin());
  }
  const auto node_of = [](const Candidate& c) { return c.id.node(); };
  for (const NodeId node :
       topology.choose(holders_of(best), holders_of(candidates), size - best.size())) {
    best.push_back(*std::ranges::find(candidates, node, node_of));
  }
  if (best.size() <= 3 || topology.survives_any_zone(holders_of(best))) return best;
  const std::vector<Candidate> three(best.begin(), best.begin() + 3);
  return topology.survives_any_zone(holders_of(three)) ? three : best;
}

bool is_dead_learner(const registry::MemberRecord& member, Health health) {
  return health == Health::kDead && !(member.voter && member.confirmed);
}

/// True if a voter is leaving and should not wait for a dead member, which cannot be promoted. A
/// live voter does wait if the group would otherwise be left with a single voter.
bool can_do_without_dead_learners(const registry::GroupRecord& registry,
                                  const HealthOf& health_of) {
  bool has_waiting_voter = false;
  bool is_alive = false;
  size_t others = 0;
  for (const registry::MemberRecord& m : registry.members) {
    const Health health = health_of(m.replica);
    if (!m.leaving) {
      others += is_dead_learner(m, health) ? 0 : 1;
    } else if (m.voter && !registry.member_on(m.replica.node())) {
      has_waiting_voter = true;
      is_alive |= health != Health::kDead;
    }
  }
  return has_waiting_voter && (!is_alive || others >= 3);
}

}  // namespace

size_t registry_voters_for(size_t nodes, size_t present) {
  size_t best = 1;
  size_t best_spare = 0;
  for (const size_t voters : {size_t{3}, size_t{5}}) {
    if (voters > nodes) break;
    const size_t dead = voters > present ? voters - present : 0;
    const size_t tolerated = (voters - 1) / 2;
    if (dead > tolerated || tolerated - dead < best_spare) continue;
    best = voters;
    best_spare = tolerated - dead;
  }
  return best;
}

std::vector<ReplicaId> registry_voters(const registry::GroupRecord& registry) {
  std::vector<ReplicaId> voters;
  for (const registry::MemberRecord& m : registry.members) {
    if (m.voter && !m.leaving) voters.push_back(m.replica);
  }
  return voters;
}

std::vector<ReplicaId> choose_registry_voters(const registry::GroupRecord& registry,
                                              ReplicaId leader, const HealthOf& health_of,
                                              const placement::Topology& topology) {
  const bool skips_dead_learners = can_do_without_dead_learners(registry, health_of);
  std::vector<Candidate> candidates;
  for (const registry::MemberRecord& m : registry.members) {
    const Health health = health_of(m.replica);
    if (skips_dead_learners && is_dead_learner(m, health)) continue;
    if (!m.leaving) candidates.push_back({m.replica, m.voter, health});
  }
  const auto count = [&](auto matches) {
    return static_cast<size_t>(std::count_if(candidates.begin(), candidates.end(), matches));
  };
  const size_t dead = count([](const Candidate& c) { return c.health == Health::kDead; });
  const std::vector<Candidate> best =
      choose_best(candidates, registry_voters_for(candidates.size(), candidates.size() - dead),
                  leader, topology);
  const bool dead_votes =
      count([](const Candidate& c) { return c.voter && c.health == Health::kDead; }) > 0;
  const bool live_learns =
      count([](const Candidate& c) { return !c.voter && c.health == Health::kLive; }) > 0;
  std::vector<Candidate> today = std::move(candidates);
  std::erase_if(today, [](const Candidate& c) { return !c.voter; });
  const placement::Fit best_fit = topology.fit_of(holders_of(best));
  const bool is_further_apart =
      best_fit.departing == 0 && best_fit < topology.fit_of(holders_of(today));
  const bool stays =
      today.size() == best.size() && !(dead_votes && live_learns) && !is_further_apart;
  std::vector<ReplicaId> chosen;
  chosen.reserve(best.size());
  for (const Candidate& c : stays ? today : best) chosen.push_back(c.id);
  std::sort(chosen.begin(), chosen.end());
  return chosen;
}

void RegistryVoters::on_leadership(bool leads) {
  if (leads == leads_) return;
  leads_ = leads;
  heard_.clear();
  if (leads_) tick(++reign_);
}

void RegistryVoters::tick(uint64_t reign) {
  if (!leads_ || reign != reign_) return;
  context_.replica_status(
      registry::kRegistryGroup, [this](const Result<host::ReplicaStatus>& status) {
        const auto view = context_.view();
        const registry::GroupRecord* registry = view->group(registry::kRegistryGroup);
        if (!leads_ || !status || !registry) return;
        if (choose(*registry, status->raft, {})) reconsider_();
      });
  // Raft clears `recent_active` once per election timeout. With the same period, every look could
  // come just after that, and all members would seem silent.
  context_.after(context_.timing.election_ns * 5 / 8, [this, reign] { tick(reign); });
}

void RegistryVoters::observe(const raft::RaftStatus& raft) {
  for (const raft::MemberProgress& member : raft.members) {
    if (member.recent_active) heard_[member.id.node()] = context_.now();
  }
}

std::optional<std::vector<ReplicaId>> RegistryVoters::choose(
    const registry::GroupRecord& registry, const raft::RaftStatus& raft,
    const std::optional<std::vector<NodeId>>& answered) {
  observe(raft);
  const auto health = [&](ReplicaId id) {
    if (id == raft.id) return Health::kLive;
    const env::MonotonicTime heard = heard_.try_emplace(id.node(), context_.now()).first->second;
    if (context_.now() - heard >= patience_ns_) return Health::kDead;
    const auto member = std::find_if(raft.members.begin(), raft.members.end(),
                                     [&](const raft::MemberProgress& m) { return m.id == id; });
    const bool live = member != raft.members.end() && member->recent_active &&
                      (!answered || contains(*answered, id.node()));
    return live ? Health::kLive : Health::kSilent;
  };
  std::vector<ReplicaId> chosen =
      choose_registry_voters(registry, raft.id, health, registry::topology_of(*context_.view()));
  if (chosen.empty() || chosen == registry_voters(registry)) return std::nullopt;
  return chosen;
}

}  // namespace multiraft::cluster

#include "cluster/placer/default_group.h"

#include <algorithm>

#include "registry/targets.h"

namespace multiraft::cluster {
namespace {

using placement::Holder;
using placement::Presence;
using registry::Place;
using Candidates = std::vector<std::pair<Holder, placement::Labels>>;

/// Fewer voters tolerate no failure at all.
constexpr size_t kVotersMin = 3;

std::vector<NodeId> choose_voters(const Candidates& candidates) {
  placement::Topology topology;
  std::vector<Holder> all;
  for (const auto& [holder, labels] : candidates) {
    topology.add(holder.node, labels);
    all.push_back(holder);
  }
  std::vector<NodeId> best_first = topology.choose({}, all, all.size());
  std::vector<Holder> voters;
  voters.reserve(best_first.size());
  for (const NodeId node : best_first) {
    voters.push_back(*std::ranges::find(all, node, &Holder::node));
  }
  // Dead voters come last, and only raise the quorum. It takes a live majority to demote them.
  const auto live =
      static_cast<size_t>(std::ranges::count(all, Presence::kLive, &Holder::presence));
  if (live >= kVotersMin && 2 * live > all.size()) voters.resize(live);
  while (voters.size() >= kVotersMin && !topology.survives_any_zone(voters)) voters.pop_back();
  if (voters.size() >= kVotersMin) best_first.resize(voters.size());
  return best_first;
}

}  // namespace

std::optional<registry::PlaceReplicas> DefaultGroupRoles::next_change(
    const registry::RegistryView& view, const PresenceOf& presence_of, uint64_t unix_ms) {
  const registry::GroupRecord* group = view.group(registry::kDefaultGroup);
  if (!group || !group->is_automatic || !registry::is_at_rest(*group)) return std::nullopt;
  registry::PlaceReplicas change{group->id, registry::places_of(*group), {}, unix_ms};
  Candidates candidates;
  // The present voters come first, so that they stay unless another choice is better.
  for (const Place place : {Place::kVoter, Place::kLearner}) {
    for (const registry::MemberPlace& member : change.expected) {
      if (member.place != place) continue;
      const registry::NodeRecord* node = view.node(member.node);
      const std::optional<Presence> presence = node ? presence_of(member.node) : std::nullopt;
      if (!presence) return std::nullopt;
      if (place == Place::kLearner && *presence != Presence::kLive) continue;
      candidates.emplace_back(Holder{member.node, placement::Role::kVoter, *presence},
                              node->labels);
    }
  }
  if (candidates != candidates_) {
    voters_ = choose_voters(candidates);
    candidates_ = std::move(candidates);
  }
  // A second voter would make the group depend on both nodes.
  if (voters_.size() == 2 && registry::listed_voters(*group) == 1) return std::nullopt;
  for (const registry::MemberPlace& member : change.expected) {
    const bool votes = std::ranges::count(voters_, member.node) > 0;
    const Place place = votes ? Place::kVoter : Place::kLearner;
    if (place != member.place) change.changes.push_back({member.node, place});
  }
  if (change.changes.empty()) return std::nullopt;
  return change;
}

}  // namespace multiraft::cluster

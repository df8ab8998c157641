// Keeps GroupRecord::voters_to_regain, is_automatic and is_managed. A list of members that shrinks
// because a node has gone no longer says what the operator wants, whereas a list that the operator
// changes does.

#include <algorithm>
#include <utility>

#include "base/feature.h"
#include "registry/registry.h"
#include "registry/rules.h"
#include "registry/single_voter.h"
#include "registry/successors.h"
#include "registry/targets.h"

namespace multiraft::registry {
namespace {

template <class... Commands>
bool is_any_of(const RegistryCommand& command) {
  return (std::holds_alternative<Commands>(command) || ...);
}

/// True if the command can take voters from a group although nobody asked for a smaller group.
bool loses_members(const RegistryCommand& command) {
  return is_any_of<MarkNodeLeaving, RemoveNode, GiveUpNodes, RecoverGroups, PlaceReplicas>(command);
}

bool chooses_members(const RegistryCommand& command) {
  return is_any_of<ChangeMembers, RemoveMember, SetRole>(command);
}

/// New records for the groups that were growing from one voter to three and have lost one of the
/// two future voters. The other one stays a learner.
std::vector<GroupRecord> without_lone_votes(const RegistryView& before, const RegistryView& now) {
  std::vector<GroupRecord> groups;
  RegistryView::for_each_change(before, now, [&](GroupId id) {
    const GroupRecord* former = before.group(id);
    const GroupRecord* group = now.group(id);
    if (!former || !group || !awaits_two_votes(before, *former)) return;
    if (listed_voters(*group) != 2 || voters_without(*group, {}) != 1) return;
    for (MemberRecord& member : groups.emplace_back(*group).members) {
      if (is_future_voter(member)) member.voter = false;
    }
  });
  return groups;
}

}  // namespace

bool Registry::can_shrink_groups(const RegistryCommand& command) {
  return loses_members(command) || chooses_members(command);
}

bool Registry::update_targets(const RegistryCommand& command, const RegistryView* before,
                              std::optional<GroupId> named) {
  const auto* change = std::get_if<ChangeMembers>(&command);
  const bool names_all = change && change->whole;
  if (can_shrink_groups(command) && !names_all) {
    for (GroupRecord& one : without_lone_votes(*before, *view_)) edit().put_group(std::move(one));
  }
  if (loses_members(command)) remember_lost_voters(*before);
  const GroupRecord* group = named ? view_->group(*named) : nullptr;
  if (!group || (group->voters_to_regain == 0 && !is_left_to_cluster(*group))) return false;
  GroupRecord updated = *group;
  if (chooses_members(command)) end_automatic_members(updated, *before->group(*named));
  if (is_any_of<AddMember>(command)) end_automatic_members(updated, *group);  // It keeps all roles.

  // The members that placement adds to a last copy will be its majority.
  if (is_any_of<PlaceReplicas>(command) && is_last_copy(*view_, *before->group(*named))) {
    updated.is_managed = true;
    updated.is_automatic = false;
  }

  const bool is_chosen =
      names_all ||
      (chooses_members(command) && listed_voters(*group) < listed_voters(*before->group(*named)));
  // A voter that is still being added does not count, because its addition may be cancelled.
  const bool is_regained = voters_without(*group, {}) >= updated.voters_to_regain;
  if (is_chosen || is_regained) updated.voters_to_regain = 0;
  if (updated == *group) return false;
  edit().put_group(std::move(updated));
  return true;
}

void Registry::remember_lost_voters(const RegistryView& before) {
  if (!has_feature(view_->cluster_version(), Feature::kVoterTargets)) return;
  std::vector<GroupRecord> shrunk;
  RegistryView::for_each_change(before, *view_, [&](GroupId id) {
    const GroupRecord* former = before.group(id);
    const GroupRecord* group = view_->group(id);
    if (!former || !group || group->range || id == kRegistryGroup) return;
    // A voter that has become a learner for the sake of the zones is not lost.
    if (group->is_automatic && places_of(*group).size() == places_of(*former).size()) return;
    const uint32_t voters = listed_voters(*former);
    if (voters <= std::max(listed_voters(*group), group->voters_to_regain)) return;
    shrunk.emplace_back(*group).voters_to_regain = voters;
  });
  for (GroupRecord& group : shrunk) edit().put_group(std::move(group));
}

}  // namespace multiraft::registry

// What comparisons of replicas have found, and the replacement of replicas that differ.

#include <algorithm>
#include <utility>

#include "base/coverage.h"
#include "registry/registry.h"
#include "registry/rules.h"

namespace multiraft::registry {

RecordComparison comparison_of(const GroupRecord& group) {
  RecordComparison comparison;
  comparison.group = group.id;
  comparison.version = group.range ? group.range->version : 0;
  for (const MemberRecord& member : group.members) comparison.members.push_back(member.replica);
  return comparison;
}

bool is_at_rest(const GroupRecord& group) {
  if (group.takeover || group.is_reserved()) return false;
  if (group.range && (group.range->merge || group.range->offspring)) return false;
  return std::ranges::all_of(group.members,
                             [](const MemberRecord& m) { return m.confirmed && !m.leaving; });
}

RegistryOutcome Registry::run(const RecordComparison& c) {
  const GroupRecord* found = view_->group(c.group);
  if (!found || c.group == kRegistryGroup) return no_such_group(c.group);
  if (c.agreement == Agreement::kUnchecked ||
      c.differing.empty() == (c.agreement == Agreement::kMinorityDiffers)) {
    return invalid("the result of the comparison contradicts itself");
  }
  GroupRecord group = *found;
  const RecordComparison now = comparison_of(group);
  const bool is_current = now.version == c.version && now.members == c.members;
  if (c.agreement == Agreement::kEqual && !is_current) {
    return refuse(RegistryCode::kStaleDecision, "the group has changed since the comparison");
  }
  // A difference is recorded in any case, so that the group is compared again.
  group.agreement = c.agreement;
  if (is_current && is_at_rest(group)) replace_differing(group, c.differing);
  if (group == *found) return nothing_to_do();
  edit().put_group(std::move(group));
  return done();
}

/// As after a lost disk, each gets a successor on its own node, which begins with a snapshot.
void Registry::replace_differing(GroupRecord& group, const std::vector<ReplicaId>& differing) {
  for (const ReplicaId replica : differing) {
    MemberRecord* member = find_member(group, replica);
    if (!member || member->leaving || is_leaving(replica.node()) || !serials_left(1)) continue;
    if (member->voter && voters_without(group, replica) == 0) continue;
    MR_COVERAGE("meta: a replica that differs is replaced");
    member->leaving = true;
    member->node_stays = true;
    member->differs = true;
    add_member(group, take_serial(replica.node()), member->voter);
  }
}

/// Programs before this version could run on a RocksDB that made replicas differ (ADR 0035).
void Registry::distrust_all_groups() {
  std::vector<GroupRecord> groups;
  view_->for_each_group([&](const GroupRecord& group) {
    if (group.id != kRegistryGroup) groups.push_back(group);
  });
  for (GroupRecord& group : groups) {
    group.agreement = Agreement::kUnchecked;
    edit().put_group(std::move(group));
  }
}

}  // namespace multiraft::registry

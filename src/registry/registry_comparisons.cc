// What comparisons of replicas have found, and the replacement of replicas that differ.

#include <algorithm>
#include <utility>

#include "base/coverage.h"
#include "base/feature.h"
#include "registry/registry.h"
#include "registry/rules.h"

namespace multiraft::registry {
namespace {

/// Example: the leader's state goes wrong, and a follower that was away gets a snapshot of it. The
/// two then agree, and the third member has the only right state.
bool is_outvoted(const GroupRecord& group, const RecordComparison& result) {
  const auto witnesses = std::ranges::count_if(group.members, [&](const MemberRecord& m) {
    return m.voter && !m.is_copy && std::ranges::count(result.differing, m.replica) == 0;
  });
  const size_t readable = result.differing.size() - result.damaged;
  return readable == 0 || static_cast<size_t>(witnesses) > readable;
}

/// Trusts the members that agree, if they outnumber all other voters without the help of copies.
void clear_suspects(GroupRecord& group, const RecordComparison& result) {
  int lead = 0;
  for (const MemberRecord& member : group.members) {
    if (!member.voter) continue;
    if (!std::ranges::contains(result.agreeing, member.replica)) {
      --lead;
    } else if (!member.is_copy) {
      ++lead;
    }
  }
  for (MemberRecord& member : group.members) {
    if (lead > 0 && std::ranges::contains(result.agreeing, member.replica))
      member.is_suspect = false;
  }
}

void mark_suspects(GroupRecord& group, const RecordComparison& result) {
  const bool is_undecided = group.agreement == Agreement::kNoMajority ||
                            (result.differing.empty() && result.agreeing.empty());
  for (MemberRecord& member : group.members) {
    member.is_suspect |= is_undecided || std::ranges::contains(result.differing, member.replica);
  }
  if (!has_suspect_source(group)) return;
  // A member that has joined since the comparison began may be a copy of a suspect.
  for (MemberRecord& member : group.members) {
    member.is_suspect |= !std::ranges::contains(result.members, member.replica);
  }
}

/// The ranges to the right that may have been split off since the comparison began. Their borders
/// and all their replicas are newer than those that were compared.
std::vector<GroupId> split_off_since(const RegistryView& view, const RangeRecord& range,
                                     const RecordComparison& result) {
  std::vector<GroupId> heirs;
  uint32_t newest = 0;
  for (const ReplicaId member : result.members) newest = std::max(newest, member.serial());
  const auto is_newer = [newest](const MemberRecord& m) { return m.replica.serial() > newest; };
  for (std::string key = range.end; range.version > result.version && !key.empty();) {
    const RangeEntry* const next = view.ranges().find(key);
    if (!next || next->version <= result.version) break;
    if (!std::ranges::all_of(view.group(next->group)->members, is_newer)) break;
    heirs.push_back(next->group);
    key = next->end;
  }
  return heirs;
}

}  // namespace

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
  if (c.agreement == Agreement::kUnchecked || c.damaged > c.differing.size() ||
      ((!c.differing.empty() || !c.agreeing.empty()) &&
       c.agreement != Agreement::kMinorityDiffers)) {
    return invalid("the result of the comparison contradicts itself");
  }
  GroupRecord group = *found;
  const RecordComparison now = comparison_of(group);
  const bool is_current = now.version == c.version && now.members == c.members;
  if (c.agreement == Agreement::kEqual && !is_current) {
    return stale("the group has changed since the comparison");
  }
  // A difference is recorded in any case, so that the group is compared again.
  group.agreement = c.agreement;
  if (c.agreement == Agreement::kEqual) {
    for (MemberRecord& member : group.members) member.is_copy = member.is_suspect = false;
  } else if (found->agreement == Agreement::kNoMajority || (is_current && !is_outvoted(group, c))) {
    // Once nobody knew which state is right, only an operator does.
    group.agreement = Agreement::kNoMajority;
  } else if (is_current && group.agreement != Agreement::kNoMajority) {
    clear_suspects(group, c);
    if (is_at_rest(group)) replace_differing(group, c.differing);
  }
  if (group.differs() && has_feature(view_->cluster_version(), Feature::kSuspectReplicas)) {
    mark_suspects(group, c);
  }
  if (group == *found) return nothing_to_do();
  if (group.range && has_suspects(group)) spread_suspects(group, c);
  edit().put_group(std::move(group));
  return done();
}

void Registry::spread_suspects(const GroupRecord& range, const RecordComparison& result) {
  std::vector<GroupId> heirs = split_off_since(*view_, *range.range, result);
  if (range.range->offspring) heirs.push_back(range.range->offspring);
  if (range.range->is_locked() && range.range->merge->right == range.id) {
    heirs.push_back(range.range->merge->left);
  }
  for (const GroupId id : heirs) {
    GroupRecord heir = *view_->group(id);
    inherit_suspects(range, heir);
    edit().put_group(std::move(heir));
  }
}

RegistryOutcome Registry::run(const RecordCopy& c) {
  const GroupRecord* found = view_->group(c.group);
  if (!found) return no_such_group(c.group);
  GroupRecord group = *found;
  for (MemberRecord& member : group.members) {
    if (member.replica.node() != c.node) continue;
    member.is_copy = true;
    member.is_suspect |= has_suspect_source(*found);
  }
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

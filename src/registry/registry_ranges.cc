// Commands for the ranges of the sharded keyspace.

#include <algorithm>
#include <set>
#include <utility>

#include "base/limits.h"
#include "base/range_groups.h"
#include "base/sorted_ids.h"
#include "base/span.h"
#include "registry/registry.h"
#include "registry/rules.h"

namespace multiraft::registry {
namespace {

constexpr size_t kFoundersMax = 3;

/// Members that were given up may still run, and split a range of which the survivor keeps all
/// keys. The recovered range reports for itself once it has a leader.
RegistryOutcome being_recovered() { return stale("the range is being recovered"); }

bool has_two_on_a_node(const ReserveSplit& c) {
  std::set<NodeId> nodes;
  for (const ReplicaId id : c.voters) nodes.insert(id.node());
  for (const ReplicaId id : c.learners) nodes.insert(id.node());
  return nodes.size() < c.voters.size() + c.learners.size();
}

}  // namespace

RegistryOutcome Registry::run(const EnableRanges& c) {
  if (view_->empty()) return no_cluster();
  if (view_->ranges().size() > 0) return nothing_to_do();
  std::vector<NodeId> nodes = c.nodes;
  std::sort(nodes.begin(), nodes.end());
  if (nodes.empty() || nodes.size() > kFoundersMax || !is_id_set(nodes)) {
    return invalid("the first range must be on 1 to 3 nodes");
  }
  for (NodeId id : nodes) {
    const NodeRecord* node = view_->node(id);
    if (!node || node->state == NodeState::kLeaving) {
      return stale(node_text(id) + " is no longer in the cluster");
    }
  }
  if (view_->group_count() >= limits::kGroupsMax) return too_many_groups();
  if (!serials_left(nodes.size())) return serials_used_up();
  GroupId id = kFirstRangeGroup;
  // A user may have created a group with this number before ranges existed.
  while (view_->group(id)) id = GroupId(id.value + 1);
  GroupRecord first = found_group(id, nodes);
  first.range = RangeRecord{};
  edit().put_group(std::move(first));
  return done();
}

RegistryOutcome Registry::run(const ReserveSplit& c) {
  const GroupRecord* found = live_range(*view_, c.range);
  if (!found) return no_such_range(c.range);
  if (found->takeover) return being_recovered();
  const RangeRecord& range = *found->range;
  if (range.is_locked()) return stale("the range is being merged");
  if (range.version != c.version) return stale("the boundaries of the range have changed");
  if (range.offspring && c.term < range.offspring_term) {
    return stale("a later leader of the range has reserved a group");
  }
  if (c.voters.empty() || c.voters.size() + c.learners.size() > limits::kGroupMembersMax) {
    return invalid("a range must have 1 to " + std::to_string(limits::kGroupMembersMax) +
                   " members");
  }
  if (std::ranges::all_of(c.voters, [&](ReplicaId id) { return view_->is_removed(c.range, id); })) {
    return stale("a recovery has replaced these members of the range");
  }
  // A replica on a lost disk and its successor. Both would become lasting members of the new range.
  if (has_two_on_a_node(c)) return stale("a node has two replicas of the range at the moment");
  if (view_->group_count() >= limits::kGroupsMax) return too_many_groups();
  if (!serials_left(c.voters.size() + c.learners.size())) return serials_used_up();
  GroupRecord offspring;
  // Like serials, numbers of ranges are never used again, not even if group 0 is created again from
  // an older state: an old split may have left a state on some disk.
  offspring.id = GroupId(kFirstRangeGroup.value + view_->next_serial());
  if (view_->group(offspring.id)) return conflict(group_text(offspring.id) + " exists already");
  offspring.range = RangeRecord{{}, {}, 0};
  // The reservation carries the mark, so that it is kept if another leader reports the split.
  if (c.is_automatic) offspring.range->sticky_until_ms = RangeRecord::kAutomaticStart;
  for (const auto* replicas : {&c.voters, &c.learners}) {
    for (ReplicaId beside : *replicas) {
      const ReplicaId replica = take_serial(beside.node());
      add_member(offspring, replica, replicas == &c.voters);
      find_member(offspring, replica)->confirmed = true;
    }
  }
  if (range.merge)
    end_merge(*range.merge, OperationState::kFailed, "one of the ranges is being split");
  GroupRecord parent = *view_->group(c.range);
  if (parent.range->offspring) edit().erase_group(parent.range->offspring);
  parent.range->offspring = offspring.id;
  parent.range->offspring_term = c.term;
  // The new range may serve before the registry hears of the split.
  inherit_suspects(parent, offspring);
  edit().put_group(std::move(offspring));
  edit().put_group(std::move(parent));
  return done();
}

RegistryOutcome Registry::run(const SplitDone& c) {
  const GroupRecord* found = view_->group(c.range);
  if (!found || !found->range) return no_such_range(c.range);
  if (found->range->version >= c.version) return nothing_to_do();  // Already reported.
  if (found->takeover) return being_recovered();
  const GroupRecord* reserved = view_->group(c.offspring);
  if (found->range->offspring != c.offspring || found->range->version + 1 != c.version ||
      !reserved) {
    return stale("no such split was expected");
  }
  if (c.key <= found->range->start || !span_of(*found->range).ends_after(c.key)) {
    return invalid("the range cannot be split at this key");
  }
  GroupRecord parent = *found;
  GroupRecord offspring = *reserved;
  offspring.range = RangeRecord{c.key, parent.range->end, c.version};
  offspring.range->sticky_until_ms = reserved->range->sticky_until_ms;
  parent.range = RangeRecord{parent.range->start, c.key, c.version};
  parent.range->sticky_until_ms = found->range->sticky_until_ms;
  if (!has_suspects(offspring)) offspring.agreement = parent.agreement;
  inherit_suspects(parent, offspring);
  inherit_copies(parent, offspring);
  replace_lost_members(offspring);
  // In this order no key ever belongs to two ranges.
  edit().put_group(std::move(parent));
  edit().put_group(std::move(offspring));
  return done();
}

RegistryOutcome Registry::run(const DropReservation& c) {
  const GroupRecord* found = view_->group(c.range);
  if (!found || !found->range) return no_such_range(c.range);
  if (!found->range->offspring) return nothing_to_do();
  if (found->takeover) return being_recovered();
  if (c.term < found->range->offspring_term) {
    return stale("a later leader of the range has reserved a group");
  }
  GroupRecord parent = *found;
  edit().erase_group(parent.range->offspring);
  parent.range->offspring = {};
  parent.range->offspring_term = {};
  edit().put_group(std::move(parent));
  return done();
}

/// Between reservation and split a node may have lost its disk or left the cluster.
void Registry::replace_lost_members(GroupRecord& range) {
  for (const MemberRecord& m : std::vector<MemberRecord>(range.members)) {
    const NodeRecord* node = view_->node(m.replica.node());
    if (node && m.replica.serial() > node->serial_floor) continue;
    find_member(range, m.replica)->leaving = true;
    if (node && node->state == NodeState::kMember && serials_left(1)) {
      add_member(range, take_serial(node->id), m.voter);
    }
  }
}

}  // namespace multiraft::registry

// Groups that lost their majority for good, and a node that becomes a cluster of its own.

#include <algorithm>
#include <utility>

#include "base/range_groups.h"
#include "registry/registry.h"
#include "registry/rules.h"

namespace multiraft::registry {
namespace {

/// The ranges with lower versions that begin within `wide`. A range keeps its first key for as long
/// as it exists, so these were merged into others.
std::vector<GroupId> swallowed_by(const RangeRecord& wide, const RangeMap& ranges) {
  std::vector<GroupId> swallowed;
  for (const RangeEntry* next = ranges.find_from(wide.start);
       next && (wide.end.empty() || next->start < wide.end);
       next = next->end.empty() ? nullptr : ranges.find_from(next->end)) {
    if (next->start > wide.start && next->version < wide.version) swallowed.push_back(next->group);
  }
  return swallowed;
}

}  // namespace

RegistryOutcome Registry::run(const RecoverGroups& c) {
  if (view_->empty()) return refuse(RegistryCode::kStaleDecision, "there is no cluster yet");
  size_t replicas = 0;
  for (const RemainingReplica& survivor : c.survivors) {
    const GroupRecord* group = view_->group(survivor.group);
    if (survivor.group == kRegistryGroup) return conflict("group 0 is recovered in another way");
    if (!group) return no_such_group(survivor.group);
    // An earlier attempt may have replaced the members already; then the node of the survivor died.
    const bool known = group->member(survivor.replica) != nullptr || group->takeover;
    if (group->is_reserved() || !known || !view_->node(survivor.replica.node())) {
      return refuse(RegistryCode::kStaleDecision,
                    "the replica on " + node_text(survivor.replica.node()) + " is not one of " +
                        group_text(survivor.group) + " any more");
    }
    replicas += group->members.size() + 2;
  }
  if (!serials_left(replicas)) return serials_used_up();
  for (const RemainingReplica& survivor : c.survivors) recover(survivor.group, survivor.replica);
  return c.survivors.empty() ? nothing_to_do() : done();
}

/// All members get new replicas, so that no message of a former one is ever taken for one of the
/// recovered group. A node that comes back destroys its former replica, as after any removal.
void Registry::recover(GroupId id, ReplicaId survivor) {
  const GroupRecord former = *view_->group(id);
  GroupRecord group = former;
  group.members.clear();
  // No member may be a founder, because founders begin with an empty state. But gossip tells a
  // group from its predecessor by the serials of its founders, so it gets one that is never
  // created.
  group.founders = {take_serial(survivor.node())};
  const ReplicaId successor = take_serial(survivor.node());
  add_member(group, successor, true);
  for (const MemberRecord& member : former.members) {
    const NodeId node = member.replica.node();
    if (member.leaving || node == survivor.node() || !view_->node(node)) continue;
    add_member(group, take_serial(node), member.voter);
  }
  group.takeover = Takeover{survivor, successor};
  edit().put_group(std::move(group));
}

RegistryOutcome Registry::run(const LearnGroups& c) {
  if (view_->empty()) return refuse(RegistryCode::kStaleDecision, "there is no cluster yet");
  auto next = std::make_shared<RegistryView>(*view_);
  std::vector<GroupRecord> records;
  std::vector<GroupId> new_ranges;  // Reserved until now: nobody has looked after their members.
  for (const KnownGroup& known : c.groups) {
    if (known.group == kRegistryGroup || known.voters.empty()) return invalid("no such group");
    if (is_range_group(known.group) != (known.version > 0)) return invalid("ranges have borders");
    const GroupRecord* found = view_->group(known.group);
    GroupRecord record = found && !found->is_reserved() ? *found : GroupRecord();
    record.id = known.group;
    if (found && found->is_reserved()) new_ranges.push_back(known.group);
    if (record.members.empty()) {
      for (const auto* replicas : {&known.voters, &known.learners}) {
        for (const ReplicaId replica : *replicas) {
          if (replica.serial() == 0 || replica.serial() >= view_->next_serial()) {
            return invalid("a replica id that nobody has given out");
          }
          add_member(record, replica, replicas == &known.voters);
          find_member(record, replica)->confirmed = true;
        }
      }
      // Of two replicas on one node, the older one was on a disk that is lost.
      for (MemberRecord& member : record.members) {
        member.leaving = std::ranges::any_of(record.members, [&](const MemberRecord& other) {
          return other.replica.node() == member.replica.node() && other.replica > member.replica;
        });
      }
    }
    if (known.version > 0) {
      const std::optional<RangeRecord>& had = record.range;
      if (had && had->version > known.version) {
        return refuse(RegistryCode::kStaleDecision, "newer borders are known already");
      }
      // A reservation ends with the borders for which it was made. The reserved group may hold keys
      // by now, so the next leader must not be able to drop it.
      if (!had || had->version != known.version || had->start != known.start ||
          had->end != known.end) {
        record.range = RangeRecord{known.start, known.end, known.version};
      }
    }
    records.push_back(std::move(record));
  }
  // All of the former borders go before the first new one comes: they may have changed places.
  for (const GroupRecord& record : records) next->erase_group(record.id);
  for (const GroupRecord& record : records) {
    if (!record.range) continue;
    for (const GroupId merged : swallowed_by(*record.range, next->ranges()))
      next->erase_group(merged);
  }
  size_t ranges = next->ranges().size();
  for (GroupRecord& record : records) {
    ranges += record.range ? 1 : 0;
    next->put_group(std::move(record));
  }
  if (next->ranges().size() != ranges || !next->ranges().is_disjoint()) {
    return refuse(RegistryCode::kStaleDecision, "two ranges would hold the same keys");
  }
  view_ = std::move(next);
  shared_ = false;
  drop_broken_merges();
  for (const GroupId id : new_ranges) {
    GroupRecord range = *view_->group(id);
    replace_lost_members(range);
    edit().put_group(std::move(range));
  }
  return c.groups.empty() ? nothing_to_do() : done();
}

void Registry::become_cluster(const RestoreRegistry& c) {
  RegistryView& view = edit();
  view.cluster_ = c.new_cluster;
  view.operations_ = {};
  view.erase_remaining([](const RemainingReplica&) { return true; });
  for (const NodeRecord& node : std::vector<NodeRecord>(view.nodes())) {
    if (node.id != c.node) view.erase_node(node.id);
  }
  std::vector<GroupId> groups;
  for (const GroupRecord* group : view.groups()) {
    if (group->id != kRegistryGroup && !group->is_reserved()) groups.push_back(group->id);
  }
  for (const GroupId id : groups) {
    GroupRecord group = *view.group(id);
    // A split that was prepared is prepared again by the range's next leader.
    if (group.range && group.range->offspring) {
      view.erase_group(std::exchange(group.range->offspring, GroupId()));
      group.range->offspring_term = {};
      view.put_group(std::move(group));
    }
    const auto survivor = std::find_if(c.survivors.begin(), c.survivors.end(),
                                       [&](const RemainingReplica& r) { return r.group == id; });
    if (survivor == c.survivors.end()) {
      view.erase_group(id);
    } else {
      recover(id, survivor->replica);
    }
  }
  drop_broken_merges();
}

}  // namespace multiraft::registry

// Groups that lost their majority for good, keys that lost their range, and a node that becomes a
// cluster of its own.

#include <algorithm>
#include <iterator>
#include <utility>

#include "base/feature.h"
#include "base/limits.h"
#include "base/range_groups.h"
#include "base/span.h"
#include "registry/node_choice.h"
#include "registry/registry.h"
#include "registry/rules.h"

namespace multiraft::registry {
namespace {

/// More than the splits and merges that a lost range can have made without reporting them.
constexpr uint64_t kVersionsSkipped = 4;
constexpr size_t kGapVotersMax = 3;

/// Prefers the nodes with the fewest ranges. Placement adds replicas if the rule wants more.
std::vector<NodeId> gap_voters(const RegistryView& view, const FillGap& gap) {
  std::vector<std::pair<size_t, NodeId>> loads;
  for (const NodeRecord& node : view.nodes()) {
    if (node.state != NodeState::kMember) continue;
    if (std::ranges::count(gap.nodes, node.id) == 0) continue;
    loads.emplace_back(view.range_count_of(node.id), node.id);
  }
  std::sort(loads.begin(), loads.end());
  std::vector<NodeId> nodes;
  for (const auto& load : loads) nodes.push_back(load.second);
  return choose_range_voters(view, {gap.start, gap.end}, {}, nodes, kGapVotersMax);
}

bool is_gap_without(const RangeMap& ranges, const FillGap& gap) {
  const RangeEntry* next = ranges.find_from(gap.start);
  if (next && next->group == gap.lost) {
    next = next->end.empty() ? nullptr : ranges.find_from(next->end);
  }
  return !next || !span_of(gap).ends_after(next->start);
}

/// The ranges with lower versions that begin within `wide`. A range keeps its first key for as long
/// as it exists, so these were merged into others.
std::vector<GroupId> swallowed_by(const RangeRecord& wide, const RegistryView& view) {
  const RangeMap& ranges = view.ranges();
  const bool includes_start = has_feature(view.cluster_version(), Feature::kRecoveryCleanup);
  std::vector<GroupId> swallowed;
  for (const RangeEntry* next = ranges.find_from(wide.start);
       next && span_of(wide).ends_after(next->start);
       next = next->end.empty() ? nullptr : ranges.find_from(next->end)) {
    const bool is_within =
        next->start > wide.start || (includes_start && next->start == wide.start);
    if (is_within && next->version < wide.version) swallowed.push_back(next->group);
  }
  return swallowed;
}

/// Makes the members on a lost node leave. If they were to take over, their predecessors stay.
void dismiss_members(const RegistryView& view, GroupRecord& group, NodeId lost) {
  bool has_voter = false;
  for (MemberRecord& member : group.members) {
    // The id may be registered again before the group has removed the member.
    if (member.replica.node() == lost) member.leaving = member.node_stays = true;
    has_voter |= member.voter && !member.leaving;
  }
  if (has_voter) return;
  for (MemberRecord& member : group.members) {
    if (!member.voter || !member.confirmed || member.differs) continue;
    if (!has_its_disk(view, member.replica) || group.member_on(member.replica.node())) continue;
    member.leaving = member.node_stays = false;
  }
}

}  // namespace

RegistryOutcome Registry::run(const GiveUpNodes& c) {
  const auto is_lost = [&](const NodeRecord& node) {
    return std::find(c.nodes.begin(), c.nodes.end(), node.id) != c.nodes.end();
  };
  if (std::all_of(view_->nodes().begin(), view_->nodes().end(), is_lost)) {
    return conflict("no node would be left in the cluster");
  }
  size_t replicas = 0;
  for (const NodeId node : c.nodes) replicas += view_->group_count_of(node);
  if (!serials_left(replicas)) return serials_used_up();
  for (const NodeId node : c.nodes) {
    take_over_targets(node);
    erase_node(node, keys_of_lost_nodes());
    edit().erase_remaining([node](const RemainingReplica& r) { return r.replica.node() == node; });
  }
  for (const NodeId node : c.nodes) {
    NodeChooser successors(*view_, c.successors);
    std::vector<GroupId> groups = view_->groups_of(node);
    groups.push_back(kRegistryGroup);
    for (const GroupId id : groups) {
      GroupRecord group = *view_->group(id);
      const Place place = place_of(group, node);
      // Placement finds the successors in ranges.
      const bool is_replaced = place != Place::kNone && id != kRegistryGroup && !group.range;
      const NodeId successor = is_replaced ? successors.take_successor(group, node) : NodeId();
      dismiss_members(*view_, group, node);
      if (successor) add_member(group, take_serial(successor), place == Place::kVoter);
      edit().put_group(std::move(group));
    }
  }
  return done();
}

RegistryOutcome Registry::run(const RecoverGroups& c) {
  if (view_->empty()) return no_cluster();
  std::vector<RemainingReplica> survivors;
  size_t replicas = 0;
  for (const RemainingReplica& survivor : c.survivors) {
    const GroupRecord* group = view_->group(survivor.group);
    if (survivor.group == kRegistryGroup) return conflict("group 0 is recovered in another way");
    if (!group) return no_such_group(survivor.group);
    // Older versions replace every takeover, and all replicas of the registry must agree.
    if (group->takeover && has_feature(view_->cluster_version(), Feature::kSingleTakeovers)) {
      // The node may have replaced the survivor already, and could never begin a second takeover.
      if (group->takeover->from == survivor.replica) continue;
      if (c.keeps_takeovers)
        return stale(group_text(survivor.group) + " is already being recovered");
    }
    // An earlier attempt may have replaced the members already; then the node of the survivor died.
    const bool known = group->member(survivor.replica) != nullptr || group->takeover ||
                       view_->is_unlisted(*group, survivor.replica);
    if (group->is_reserved() || !known || !view_->node(survivor.replica.node())) {
      return stale("the replica on " + node_text(survivor.replica.node()) + " is not one of " +
                   group_text(survivor.group) + " any more");
    }
    replicas += group->members.size() + 2;
    survivors.push_back(survivor);
  }
  if (!serials_left(replicas)) return serials_used_up();
  std::vector<GroupId> recovered;
  for (const RemainingReplica& survivor : survivors) recovered.push_back(survivor.group);
  edit().mark_superseded(recovered);
  std::vector<MemberRecord> dropped;
  for (const RemainingReplica& survivor : survivors) {
    std::ranges::copy(view_->group(survivor.group)->members, std::back_inserter(dropped));
    recover(survivor.group, survivor.replica);
  }
  if (has_feature(view_->cluster_version(), Feature::kRecoveryCleanup)) finish_departures(dropped);
  return survivors.empty() ? nothing_to_do() : done();
}

/// All members get new replicas, so that no message of a former one is ever taken for one of the
/// recovered group. A node that comes back sets its former replica aside.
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
  // All of them continue with the survivor's state.
  const MemberRecord* const source = former.member(survivor);
  for (MemberRecord& member : group.members) member.is_suspect = source && source->is_suspect;
  group.takeover = Takeover{survivor, successor};
  if (group.store) group.store->epoch = group.store->version = new_lasting_version();
  edit().put_group(std::move(group));
}

RegistryOutcome Registry::run(const LearnGroups& c) {
  if (view_->empty()) return no_cluster();
  auto next = std::make_shared<RegistryView>(*view_);
  std::vector<GroupRecord> records;
  std::vector<GroupId> new_ranges;  // Reserved until now: nobody has looked after their members.
  for (const KnownGroup& known : c.groups) {
    if (known.group == kRegistryGroup || known.voters.empty()) return invalid("no such group");
    if (is_range_group(known.group) != (known.version > 0))
      return invalid("a range must have boundaries, and an explicit group must not");
    const GroupRecord* found = view_->group(known.group);
    GroupRecord record = found && !found->is_reserved() ? *found : GroupRecord();
    record.id = known.group;
    if (found && found->is_reserved()) new_ranges.push_back(known.group);
    if (record.members.empty()) {
      for (const auto* replicas : {&known.voters, &known.learners}) {
        for (const ReplicaId replica : *replicas) {
          if (replica.serial() == 0 || replica.serial() >= view_->next_serial()) {
            return invalid("the replica id was never assigned");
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
      if (had && had->version > known.version) return stale("newer boundaries are already known");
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
  std::vector<MemberRecord> dropped;
  for (const GroupRecord& record : records) {
    if (!record.range) continue;
    for (const GroupId merged : swallowed_by(*record.range, *next)) {
      std::ranges::copy(next->group(merged)->members, std::back_inserter(dropped));
      next->erase_group(merged);
    }
  }
  size_t ranges = next->ranges().size();
  for (GroupRecord& record : records) {
    ranges += record.range ? 1 : 0;
    next->put_group(std::move(record));
  }
  if (next->ranges().size() != ranges || !next->ranges().is_disjoint()) {
    return stale("two ranges would hold the same keys");
  }
  view_ = std::move(next);
  shared_ = false;
  drop_broken_merges();
  for (const GroupId id : new_ranges) {
    GroupRecord range = *view_->group(id);
    replace_lost_members(range);
    edit().put_group(std::move(range));
  }
  if (has_feature(view_->cluster_version(), Feature::kRecoveryCleanup)) finish_departures(dropped);
  return c.groups.empty() ? nothing_to_do() : done();
}

RegistryOutcome Registry::run(const FillGap& c) {
  if (view_->empty()) return no_cluster();
  if (c.start.size() > limits::kKeyBytesMax || c.end.size() > limits::kKeyBytesMax ||
      span_of(c).is_empty()) {
    return invalid("these are not the boundaries of a range");
  }
  const auto range_of = [&](GroupId id) -> const RangeRecord* {
    const GroupRecord* group = live_range(*view_, id);
    return group ? &*group->range : nullptr;
  };
  const RangeRecord* lost = range_of(c.lost);
  const RangeRecord* heir = range_of(c.heir);
  const bool is_as_named =
      (!c.lost || (lost && lost->version == c.lost_version && lost->start == c.start)) &&
      (!c.heir || (heir && !c.start.empty() && heir->end == c.start));
  if (!is_as_named || !is_gap_without(view_->ranges(), c)) {
    return stale("the boundaries of the ranges have changed");
  }
  if (c.emptied_ms != 0 && view_->fences().loss_count() == kLossFencesMax) {
    return exhausted(
        "too many spans of keys are lost: restore some of them or accept their loss, "
        "as multiraftctl fence list shows");
  }
  // Whoever remembers an owner of these keys must take the new one for newer.
  uint64_t version = std::max(lost ? lost->version : 0, heir ? heir->version : 0);
  if (!lost) {
    view_->ranges().for_each([&](const RangeEntry& r) { version = std::max(version, r.version); });
  }
  version += kVersionsSkipped;
  const std::vector<NodeId> nodes = gap_voters(*view_, c);
  const GroupId id = heir ? c.heir : GroupId(kFirstRangeGroup.value + view_->next_serial());
  if (!heir) {
    if (nodes.empty()) return conflict("no node can take a new range");
    if (view_->group(id)) return conflict(group_text(id) + " exists already");
    if (!lost && view_->group_count() >= limits::kGroupsMax) return too_many_groups();
    if (!serials_left(nodes.size())) return serials_used_up();
  }
  RangeRecord borders{heir ? heir->start : c.start, c.end, version};
  if (heir || lost) borders.sticky_until_ms = (heir ? heir : lost)->sticky_until_ms;

  if (c.lost) erase_lost_range(c.lost);
  GroupRecord range = c.heir ? *view_->group(id) : found_group(id, nodes);
  if (c.heir && range.range->offspring) edit().erase_group(range.range->offspring);
  range.range = std::move(borders);
  edit().put_group(std::move(range));
  drop_broken_merges();
  if (c.emptied_ms != 0) close_lost_keys(c.start, c.end, c.emptied_ms);
  return done();
}

void Registry::erase_lost_range(GroupId id) {
  edit().mark_superseded({id});
  const GroupRecord lost = *view_->group(id);
  if (lost.range->is_locked() && lost.range->merge->left == id) {
    // Its neighbour may be frozen for it. That one thaws when it finds this version.
    GroupRecord right = *view_->group(lost.range->merge->right);
    right.range->version = thawed_version(right.range->version);
    edit().put_group(std::move(right));
  }
  if (lost.range->offspring) edit().erase_group(lost.range->offspring);
  edit().erase_group(id);
  finish_departures(lost.members);
}

void Registry::become_cluster(const RestoreRegistry& c) {
  RegistryView& view = edit();
  const bool had_keys = view.ranges().size() > 0;
  view.cluster_ = c.new_cluster;
  view.operations_ = {};
  view.erase_remaining([](const RemainingReplica&) { return true; });
  for (const NodeRecord& node : std::vector<NodeRecord>(view.nodes())) {
    if (node.id != c.node) erase_node(node.id, keys_of_lost_nodes());
  }
  // A replica whose group the new cluster lacks may be the last copy of it.
  std::vector<GroupId> left_out;
  for (const auto& [id, replica] : c.survivors) {
    const GroupRecord* group = view.group(id);
    if (group ? group->is_reserved() : view.is_removed(id, replica)) left_out.push_back(id);
  }
  view.mark_superseded(left_out);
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
  // A cluster without any range has no gaps, but gets an empty first range at once.
  if (had_keys && view_->ranges().size() == 0 &&
      has_feature(view_->cluster_version(), Feature::kAcceptedLosses)) {
    close_lost_keys({}, {}, /*lost_ms=*/0);
  }
}

}  // namespace multiraft::registry

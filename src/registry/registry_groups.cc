// Creating and deleting groups.

#include <algorithm>
#include <utility>

#include "base/feature.h"
#include "base/limits.h"
#include "base/range_groups.h"
#include "registry/registry.h"
#include "registry/rules.h"
#include "registry/targets.h"

namespace multiraft::registry {
namespace {

/// A rebuilt registry knows a store only as a group. Then the id of the wanted store is a replica
/// whose state the proposer has seen to be that of a store.
bool is_forgotten_store(const GroupRecord& group, const NewGroup& wanted) {
  return !group.store && wanted.store && group.member(ReplicaId(wanted.store->id)) != nullptr;
}

/// How a group differs from the wanted one, apart from its members; empty if it does not.
std::string other_kind(const GroupRecord& group, const NewGroup& wanted) {
  if (!group.store && (!wanted.store || is_forgotten_store(group, wanted))) return {};
  if (!group.store) {
    return "and is not an etcd store. If the registry has forgotten that it is one, send this "
           "request to one of its members";
  }
  if (!wanted.store) return "as an etcd store";
  if (wanted.store->restoring && !group.store->restoring) {
    return "as a store that is in use: a backup can only fill a new one";
  }
  if (group.store->settings != wanted.store->settings) return "with other settings of its store";
  if (wanted.snapshot_format && wanted.snapshot_format != group.store->snapshot_format) {
    return "with another snapshot_format";
  }
  return {};
}

std::string unfinished_deletion_text(const RegistryView& view, GroupId group) {
  std::string nodes;
  for (const RemainingReplica& left : view.remaining()) {
    if (left.group == group) nodes += (nodes.empty() ? "" : ", ") + node_text(left.replica.node());
  }
  return group_text(group) + " was deleted, but its data is still on " + nodes +
         ". Try again later. If such a node is down, start it or remove it from the cluster";
}

}  // namespace

NewGroupOutcome Registry::create(const NewGroup& wanted, uint64_t now_ms) {
  const auto refused = [&](const RegistryOutcome& why) {
    return NewGroupOutcome{why.code, false, wanted.group, why.text};
  };
  if (is_range_group(wanted.group)) return refused(conflict(is_a_range(wanted.group)));
  std::vector<MemberPlace> members = wanted.members;
  std::sort(members.begin(), members.end(), before_in_node_order);
  std::vector<NodeId> voters;
  std::vector<NodeId> learners;
  for (const MemberPlace& member : members) {
    if (member.place == Place::kNone)
      return refused(invalid("a member must be a voter or a learner"));
    (member.place == Place::kVoter ? voters : learners).push_back(member.node);
  }
  if (voters.empty()) return refused(invalid("a group needs at least one voter"));
  if (members.size() > limits::kGroupMembersMax) {
    return refused(
        invalid("a group has at most " + std::to_string(limits::kGroupMembersMax) + " members"));
  }
  if (std::adjacent_find(members.begin(), members.end(), same_node) != members.end()) {
    return refused(invalid("a node is listed twice"));
  }
  if (wanted.target_voters != 0 &&
      (wanted.target_voters < voters.size() ||
       wanted.target_voters + learners.size() > limits::kGroupMembersMax)) {
    return refused(invalid("target_voters must be between " + std::to_string(voters.size()) +
                           ", the number of listed voters, and " +
                           std::to_string(limits::kGroupMembersMax - learners.size())));
  }
  if (wanted.store) {
    const RegistryOutcome wrong = judge_store(wanted.group, wanted.store->settings);
    if (!wrong.is_ok()) return refused(wrong);
  }
  const auto new_store = [&](ReplicaId unique) {
    StoreRecord store = *wanted.store;
    // Cluster ids are random, and serial numbers are never 0 and never used twice.
    store.id = (view_->cluster().value << 32) | unique.serial();
    store.epoch = store.version = new_lasting_version();
    const bool allows_etcd = has_feature(view_->cluster_version(), Feature::kEtcdSnapshots);
    store.snapshot_format = wanted.snapshot_format.value_or(
        allows_etcd ? SnapshotFormat::kEtcd : SnapshotFormat::kMultiraft);
    return store;
  };
  if (const GroupRecord* group = view_->group(wanted.group); wanted.group && group) {
    if (std::string other = other_kind(*group, wanted); !other.empty()) {
      return refused(conflict(group_text(wanted.group) + " already exists " + other));
    }
    const bool same =
        learners.empty()
            ? is_made_of(*group, voters)
            : std::all_of(members.begin(), members.end(), [&](const MemberPlace& member) {
                return place_of(*group, member.node) == member.place;
              });
    if (!same) {
      return refused(conflict(group_text(wanted.group) + " already exists with other members"));
    }
    if (!is_forgotten_store(*group, wanted)) return {RegistryCode::kOk, false, wanted.group, {}};
    if (!serials_left(1)) return refused(serials_used_up());
    GroupRecord found = *group;
    end_automatic_members(found, *group);
    found.store = new_store(take_serial(voters.front()));
    found.floor = found.floor_ms = 0;  // The store has its revisions already.
    edit().put_group(std::move(found));
    return {RegistryCode::kOk, true, wanted.group, {}};
  }
  if (wanted.group && view_->remaining_count(wanted.group) > 0) {
    return refused(conflict(unfinished_deletion_text(*view_, wanted.group)));
  }
  for (const MemberPlace& member : members) {
    const NodeRecord* node = view_->node(member.node);
    if (!node) return refused(invalid(node_text(member.node) + " is not a member of the cluster"));
    if (node->state == NodeState::kLeaving) {
      return refused(invalid(node_text(member.node) + " is leaving the cluster"));
    }
  }
  if (view_->group_count() >= limits::kGroupsMax) return refused(too_many_groups());
  if (!serials_left(members.size())) return refused(serials_used_up());
  GroupId id = wanted.group;
  if (!id) {
    // This number is usually free, because groups are counted from 1 and group 0 is included.
    id = GroupId(view_->group_count());
    while (view_->group(id) || view_->remaining_count(id) > 0) ++id.value;
  }
  GroupRecord identity;
  identity.id = id;
  identity.store = wanted.store;
  uint64_t floor = floor_of_new_group(*view_, identity, now_ms);
  // A restore continues above the revisions of its backup, and must always be possible.
  if (wanted.store && wanted.store->restoring)
    floor = std::min(floor, StoreSettings::kFirstRevisionMax);
  if (wanted.store && floor > StoreSettings::kFirstRevisionMax) {
    return refused(
        conflict("an earlier store with this number or port has used up the revisions: "
                 "choose another number and another port"));
  }
  GroupRecord group = found_group(id, voters);
  if (wanted.target_voters > voters.size()) group.voters_to_regain = wanted.target_voters;
  group.is_managed = wanted.is_managed;
  for (const NodeId node : learners) add_member(group, take_serial(node), false);
  if (wanted.store) group.store = new_store(group.founders.front());
  group.floor = floor;
  if (floor != 0) group.floor_ms = now_ms;
  edit().put_group(std::move(group));
  return {RegistryCode::kOk, true, id, {}};
}

RegistryOutcome Registry::run(const CreateGroups& c) {
  if (c.groups.empty()) return invalid("the request names no group");
  RegistryOutcome outcome;
  for (const NewGroup& group : c.groups) {
    outcome.groups.push_back(create(group, c.created_ms));
    outcome.changed |= outcome.groups.back().created;
  }
  return outcome;
}

RegistryOutcome Registry::run(const DeleteGroup& c) {
  if (c.group == kRegistryGroup) return conflict("group 0 is the registry of the cluster");
  if (is_range_group(c.group)) return conflict(is_a_range(c.group));
  const GroupRecord* found = view_->group(c.group);
  if (!found) {
    const OperationRecord* same =
        view_->operations().of_group(OperationKind::kDeleteGroup, c.group);
    return same ? as_operation(same->id, false) : no_such_group(c.group);
  }
  if (view_->operations().running(OperationKind::kDeleteGroup) >= OperationTable::kDeletionsMax) {
    return too_many_deletions();
  }
  const std::vector<MemberRecord> members = found->members;
  auto remaining = std::make_shared<std::vector<RemainingReplica>>(view_->remaining());
  OperationRecord operation{
      .kind = OperationKind::kDeleteGroup, .group = c.group, .started_ms = c.now_ms};
  for (const MemberRecord& member : members) {
    // If the node is gone, or has a new disk, nobody can confirm the removal.
    if (!has_its_disk(*view_, member.replica)) continue;
    const RemainingReplica entry{c.group, member.replica};
    remaining->insert(std::lower_bound(remaining->begin(), remaining->end(), entry), entry);
    ++operation.steps_total;
  }
  if (has_feature(view_->cluster_version(), Feature::kGroupFloors)) {
    auto deleted = std::make_shared<const DeletedGroups>(after_deletion(*view_, *found, c.now_ms));
    edit().deleted_groups_ = std::move(deleted);
  }
  RegistryView& view = edit();
  view.remaining_ = std::move(remaining);
  view.erase_group(c.group);
  operation.steps_left = operation.steps_total;
  const OperationId id = begin(std::move(operation));
  finish_departures(members);
  return as_operation(id, true);
}

RegistryOutcome Registry::run(const ReplicasDestroyed& c) {
  std::vector<RemainingReplica> gone = c.replicas;
  std::sort(gone.begin(), gone.end());
  const auto is_gone = [&](const RemainingReplica& replica) {
    return std::binary_search(gone.begin(), gone.end(), replica);
  };
  const std::vector<RemainingReplica>& remaining = view_->remaining();
  if (std::none_of(remaining.begin(), remaining.end(), is_gone)) return nothing_to_do();
  edit().erase_remaining(is_gone);
  return done();
}

}  // namespace multiraft::registry

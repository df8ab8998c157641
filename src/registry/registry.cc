#include "registry/registry.h"

#include <algorithm>
#include <type_traits>
#include <utility>

#include "base/assert.h"
#include "base/feature.h"
#include "base/limits.h"
#include "base/range_groups.h"
#include "base/sorted_ids.h"
#include "registry/codec.h"
#include "registry/lost_disks.h"
#include "registry/rules.h"
#include "registry/single_voter.h"
#include "registry/skipped_serials.h"

namespace multiraft::registry {
namespace {

bool valid_node_id(NodeId node) { return node.value >= 1 && node.value <= limits::kNodeIdMax; }
bool valid_address(const std::string& address) {
  return !address.empty() && address.size() <= limits::kAddressBytesMax;
}

/// Explains why a node cannot be registered; empty if it can.
template <class Registration>
std::string fault_of(const Registration& command) {
  if (!valid_node_id(command.node)) return "node id " + to_string(command.node) + " is not valid";
  if (command.uuid.empty()) return "the node has no uuid";
  if (!valid_address(command.raft_address) || !valid_address(command.api_address)) {
    return "an address is empty or longer than " + std::to_string(limits::kAddressBytesMax) +
           " bytes";
  }
  const bool may_lack_group = std::is_same_v<Registration, Bootstrap> &&
                              has_feature(command.versions.max, Feature::kNoInitialGroup);
  if (!command.initial_group && !may_lack_group) {
    return "group 0 is the registry: name another group";
  }
  if (is_range_group(command.initial_group)) return is_a_range(command.initial_group);
  return {};
}

/// If a node loses its disk several times while a group has no quorum, each time an old replica
/// remains: only the group itself can confirm that it is gone.
constexpr size_t kReplicasOfANodeMax = 4;

}  // namespace

ReplicaId restored_replica(const RegistryView& state, NodeId survivor) {
  return ReplicaId::make(survivor, state.next_serial() + kSerialsSkipped);
}

Registry::Registry(RegistryView state) : view_(std::make_shared<RegistryView>(std::move(state))) {}

RegistryOutcome Registry::apply(const RegistryCommand& command, LogIndex index) {
  const uint32_t needed = version_needed(command);
  if (!view_->empty() && needed > view_->cluster_version()) {
    return conflict("the command needs the cluster version " + std::to_string(needed) +
                    ", but the cluster is at " + std::to_string(view_->cluster_version()));
  }
  index_ = index;
  // The command inside passes through this function itself.
  if (const auto* checked = std::get_if<CheckedCommand>(&command)) return run(*checked);
  // Reports of backups arrive every few seconds and affect no other record. They skip the steps
  // below, and keep the version, so that no node looks at its groups again because of them.
  if (const auto* report = std::get_if<ReportBackup>(&command)) return run(*report);
  if (const auto* event = std::get_if<NoteBackupEvent>(&command)) return run(*event);
  if (const auto* deletion = std::get_if<DeleteBackup>(&command)) return run(*deletion);
  if (std::string why = unmet_precondition(*view_, command); !why.empty()) {
    return refuse(RegistryCode::kPreconditionFailed, std::move(why));
  }
  const auto nodes_before = view_->nodes_;
  const auto before = can_shrink_groups(command) ? std::make_unique<RegistryView>(*view_) : nullptr;
  std::optional<GroupId> changed;  // The group that the command names, if it is about a single one.
  RegistryOutcome outcome = std::visit(
      [&](const auto& c) {
        if constexpr (requires { c.group; }) changed = c.group;
        return run(c);
      },
      command);
  if (outcome.is_ok()) outcome.changed |= update_targets(command, before.get(), changed);
  if (!outcome.changed) return outcome;
  // A change of the nodes may concern every range.
  if (view_->nodes_ != nodes_before) changed.reset();
  shrink_ranges(changed);
  follow_operations(changed);
  rewind_restore(command);
  interrupt_fences(command);
  withdraw_orphaned_grants(command);
  edit().version_ = LogIndex(new_version());
  return outcome;
}

RegistryView& Registry::edit() {
  if (shared_) view_ = std::make_shared<RegistryView>(*view_);
  shared_ = false;
  return *view_;
}

bool Registry::serials_left(size_t count) const {
  return count < UINT32_MAX - uint64_t{view_->next_serial_};
}

ReplicaId Registry::take_serial(NodeId node) {
  const uint32_t serial = edit().next_serial_++;
  MR_ASSERT(serial != 0);
  return ReplicaId::make(node, serial);
}

GroupRecord Registry::found_group(GroupId id, const std::vector<NodeId>& voters) {
  std::vector<ReplicaId> founders;
  for (const NodeId node : voters) founders.push_back(take_serial(node));
  return founded(id, std::move(founders));
}

// -- Nodes.

RegistryOutcome Registry::update_node(NodeRecord node) {
  if (node == *view_->node(node.id)) return nothing_to_do();
  edit().put_node(std::move(node));
  return done();
}

void Registry::set_state(NodeId id, NodeState state) {
  NodeRecord node = *view_->node(id);
  node.state = state;
  edit().put_node(std::move(node));
}

RegistryOutcome Registry::run(const Bootstrap& c) {
  if (!view_->empty()) return conflict("the registry is not empty");
  if (std::string fault = fault_of(c); !fault.empty()) return invalid(std::move(fault));
  if (c.cluster == ClusterId{}) return invalid("the cluster has no id");
  RegistryView& view = edit();
  view.cluster_ = c.cluster;
  view.cluster_version_ = c.versions.max;
  view.put_node({c.node, c.uuid, NodeState::kMember, 0, c.raft_address, c.api_address, c.versions});
  view.put_group(founded(kRegistryGroup, {take_serial(c.node)}));
  if (c.initial_group) view.put_group(founded(c.initial_group, {take_serial(c.node)}));
  if (has_feature(view.cluster_version_, Feature::kZones)) adopt_default_group();
  return done();
}

RegistryOutcome Registry::run(const RegisterNode& c) {
  if (std::string fault = fault_of(c); !fault.empty()) return invalid(std::move(fault));
  if (view_->empty()) return stale("the cluster has not been created yet");
  MR_RETURN_IF_ERROR(judge_versions(c.node, c.versions));
  const NodeRecord* before = view_->node(c.node);
  if (before && before->uuid == c.uuid) return register_again(*before, c);
  const GroupRecord* entered = view_->group(c.initial_group);
  const bool is_full = entered && !has_replica_on(*entered, c.node) &&
                       entered->members.size() >= limits::kGroupMembersMax;
  const bool stays_out = (!entered || is_full) && c.initial_group == kDefaultGroup &&
                         has_feature(view_->cluster_version(), Feature::kOptionalInitialGroup);
  if (!entered && !stays_out) {
    return invalid(group_text(c.initial_group) +
                   " does not exist: create it before a node joins it");
  }
  if (before ? before->uuid != c.replaces : !c.replaces.empty()) {
    return stale("another " + node_text(c.node) + " was registered");
  }
  if (!before && view_->nodes().size() >= limits::kNodesMax) {
    return exhausted("the cluster has " + std::to_string(limits::kNodesMax) + " nodes, its limit");
  }
  if (is_full && !stays_out) {
    return exhausted(group_text(c.initial_group) + " has " +
                     std::to_string(limits::kGroupMembersMax) +
                     " members, its limit: join with another -initial_group_id");
  }
  if (before) MR_RETURN_IF_ERROR(judge_replacement(c.node));
  if (before && c.keeps_majorities) {
    if (std::string why = why_disk_is_needed(*view_, c.node); !why.empty()) return stale(why);
  }
  const size_t replicas = view_->group_count_of(c.node) + view_->range_count_of(c.node);
  if (!serials_left(replicas + 2)) return serials_used_up();

  RegistryOutcome outcome = done();
  outcome.serial_floor = view_->next_serial_ - 1;
  const bool replaced = before != nullptr;
  edit().put_node({c.node, c.uuid, NodeState::kMember, outcome.serial_floor, c.raft_address,
                   c.api_address, c.versions});
  if (replaced) replace_replicas(c.node);
  GroupRecord registry = *view_->group(kRegistryGroup);
  if (!registry.member_on(c.node)) {
    add_member(registry, take_serial(c.node), false);
    edit().put_group(registry);
  }
  outcome.replica = registry.member_on(c.node)->replica;
  if (!stays_out && !view_->group(c.initial_group)->member_on(c.node)) {
    GroupRecord initial = *view_->group(c.initial_group);
    add_joining_member(*view_, initial, take_serial(c.node));
    edit().put_group(std::move(initial));
  }
  if (replaced) return outcome;
  for (GroupRecord& group : former_pairs(*view_)) edit().put_group(std::move(group));
  return outcome;
}

/// The node asks again, because it did not receive the first answer.
RegistryOutcome Registry::register_again(const NodeRecord& node, const RegisterNode& c) {
  const MemberRecord* member = view_->group(kRegistryGroup)->member_on(node.id);
  if (node.state == NodeState::kLeaving || !member) {
    return conflict(node_text(node.id) +
                    " was removed from the cluster: to join again it needs an empty -state_dir");
  }
  RegistryOutcome outcome = nothing_to_do(member->replica);
  outcome.serial_floor = node.serial_floor;
  // Its addresses or its program may have changed. They have passed the same checks already.
  outcome.changed =
      run(UpdateNode{c.node, c.uuid, c.raft_address, c.api_address, c.versions}).changed;
  return outcome;
}

RegistryOutcome Registry::judge_replacement(NodeId node) const {
  std::vector<GroupId> affected = view_->groups_of(node);
  affected.insert(affected.begin(), kRegistryGroup);
  for (GroupId id : affected) {
    const std::vector<MemberRecord>& members = view_->group(id)->members;
    const auto left_behind =
        std::count_if(members.begin(), members.end(),
                      [&](const MemberRecord& m) { return m.replica.node() == node && m.leaving; });
    if (static_cast<size_t>(left_behind) + 1 < kReplicasOfANodeMax) continue;
    return stale(group_text(id) + " still has " + std::to_string(left_behind) + " replicas of " +
                 node_text(node) +
                 " that were lost earlier: a majority of its members must be up to remove them");
  }
  return nothing_to_do();
}

/// The node lost its disk, and with it all promises, so its old replicas must not count any more.
/// Each one is replaced by a new one that starts as a learner and catches up (trap 27).
void Registry::replace_replicas(NodeId node) {
  edit().erase_remaining([node](const RemainingReplica& r) { return r.replica.node() == node; });
  std::vector<GroupId> affected = view_->groups_of(node);
  affected.insert(affected.begin(), kRegistryGroup);
  for (GroupId id : affected) {
    GroupRecord group = *view_->group(id);
    const MemberRecord* old = group.member_on(node);
    if (!old) continue;
    // The leader of group 0 chooses its voters.
    const bool voter = old->voter && id != kRegistryGroup;
    find_member(group, old->replica)->leaving = true;
    add_member(group, take_serial(node), voter);
    edit().put_group(std::move(group));
  }
}

RegistryOutcome Registry::run(const UpdateNode& c) {
  const NodeRecord* node = view_->node(c.node);
  if (!node || node->uuid != c.uuid) return not_found(node_text(c.node) + " is not registered");
  if (!valid_address(c.raft_address) || !valid_address(c.api_address)) {
    return invalid("an address is empty or too long");
  }
  MR_RETURN_IF_ERROR(judge_versions(c.node, c.versions));
  NodeRecord changed = *node;
  changed.raft_address = c.raft_address;
  changed.api_address = c.api_address;
  changed.versions = c.versions;
  return update_node(std::move(changed));
}

RegistryOutcome Registry::run(const RestoreRegistry& c) {
  if (!view_->empty()) return conflict("the registry is not empty");
  Result<RegistryView> former = RegistryReader::read(c.state);
  if (!former) return invalid(former.status().message());
  if (const uint32_t version = former->cluster_version();
      c.new_cluster && has_feature(version, Feature::kRecoveryMarks) && valid_node_id(c.node)) {
    // The node may have learned that it was given up or replaced. It registers its addresses next.
    const NodeRecord* known = former->node(c.node);
    if (!known || known->uuid != c.uuid || known->state != NodeState::kMember) {
      former->put_node({c.node, c.uuid, NodeState::kMember, 0, {}, {}, {version, version}});
    }
  }
  const NodeRecord* survivor = former->node(c.node);
  if (!survivor || survivor->uuid != c.uuid) {
    return invalid(node_text(c.node) + " is not registered in the former registry");
  }
  if (c.replica != restored_replica(*former, c.node)) return invalid("another replica is expected");
  if (former->next_serial_ > UINT32_MAX / 2) return serials_used_up();
  view_ = std::make_shared<RegistryView>(std::move(*former));
  shared_ = false;
  RegistryView& view = *view_;
  // The lost group 0 may have made decisions that are not in this state. It may have used serial
  // numbers of this range, so they are neither used again nor taken for removed replicas.
  view.lost_serials_.push_back({view.next_serial_, c.replica.serial() - 1});
  view.next_serial_ = c.replica.serial() + 1;
  view.version_base_ = view.version_.value;
  view.put_group(founded(kRegistryGroup, {c.replica}));
  GroupRecord registry = *view.group(kRegistryGroup);
  if (c.new_cluster) {
    const RegistryView before = view;
    become_cluster(c);
    remember_lost_voters(before);
  }
  // A store may have other settings from the lost registry. It now gets those that this one shows.
  for (const auto stores = view.stores(); const auto& [port, id] : *stores) {
    GroupRecord group = *view.group(id);
    group.store->version = new_lasting_version();
    view.put_group(std::move(group));
  }
  for (const NodeRecord& node : view.nodes()) {
    if (node.id != c.node) add_member(registry, take_serial(node.id), false);
  }
  view.put_group(std::move(registry));
  return done(c.replica);
}

RegistryOutcome Registry::run(const MarkNodeLeaving& c) {
  const NodeRecord* node = view_->node(c.node);
  if (!node) return not_found(node_text(c.node) + " is not registered");
  if (node->state == NodeState::kLeaving) return nothing_to_do();
  const std::vector<GroupId> groups = view_->groups_of(c.node);
  for (GroupId id : groups) {
    const GroupRecord& group = *view_->group(id);
    const MemberRecord* member = group.member_on(c.node);
    // The last voter of a range stays until there is another one.
    if (!group.range && member && voters_without(group, member->replica) == 0) {
      return conflict(node_text(c.node) + " has the last voter of " + group_text(id));
    }
  }
  set_state(c.node, NodeState::kLeaving);
  for (GroupId id : groups) {
    GroupRecord group = *view_->group(id);
    const MemberRecord* member = group.member_on(c.node);
    if (group.range || !member) continue;
    find_member(group, member->replica)->leaving = true;
    edit().put_group(std::move(group));
  }
  finish_departure(c.node);
  return done();
}

/// Called when a node is in no explicit group any more: it leaves its ranges, then group 0. When
/// that is confirmed the node is deleted.
void Registry::finish_departure(NodeId id) {
  const NodeRecord* node = view_->node(id);
  if (!node || view_->group_count_of(id) > 0) return;
  if (node->state != NodeState::kLeaving) set_state(id, NodeState::kLeaving);
  if (view_->range_count_of(id) > 0) return;  // Placement moves them.
  GroupRecord registry = *view_->group(kRegistryGroup);
  if (!has_replica_on(registry, id)) {
    erase_node(id, FormerKeys::kRevoke);
    edit().erase_remaining([id](const RemainingReplica& r) { return r.replica.node() == id; });
    return;
  }
  if (const MemberRecord* member = registry.member_on(id)) {
    find_member(registry, member->replica)->leaving = true;
    edit().put_group(std::move(registry));
  }
}

void Registry::finish_departures(const std::vector<MemberRecord>& members) {
  for (const MemberRecord& member : members) {
    if (is_leaving(member.replica.node())) finish_departure(member.replica.node());
  }
}

RegistryOutcome Registry::run(const SetRegistryVoters& c) {
  const size_t count = c.voters.size();
  if (count != 1 && count != 3 && count != 5) return invalid("group 0 must have 1, 3 or 5 voters");
  if (!is_id_set(c.voters)) return invalid("the voters are not in ascending order");
  if (view_->empty()) return stale("there is no group 0 yet");
  GroupRecord registry = *view_->group(kRegistryGroup);
  for (ReplicaId id : c.voters) {
    const MemberRecord* member = registry.member(id);
    if (!member || member->leaving) {
      return stale(node_text(id.node()) + " is not a member of group 0 any more");
    }
  }
  bool changed = false;
  for (MemberRecord& m : registry.members) {
    if (m.leaving) continue;
    const bool voter = contains(c.voters, m.replica);
    if (m.voter == voter) continue;
    changed = true;
    m.voter = voter;
    m.confirmed = false;
  }
  if (!changed) return nothing_to_do();
  edit().put_group(std::move(registry));
  return done();
}

RegistryOutcome Registry::run(const MemberConfirmed& c) {
  const GroupRecord* found = view_->group(c.group);
  if (!found) return no_such_group(c.group);
  const MemberRecord* member = found->member(c.replica);
  if (view_->is_unlisted(*found, c.replica)) {
    GroupRecord group = *found;
    add_member(group, c.replica, c.voter);
    MemberRecord& added = *find_member(group, c.replica);
    added.leaving = added.confirmed = added.node_stays = true;
    edit().put_group(std::move(group));
    return done();
  }
  // Placement removes a voter that a range has too many. Other groups need VoteMoved.
  const bool stays = member && c.voter && found->range && !found->member_on(c.replica.node()) &&
                     may_stay_after_cancellation(*view_, *found, *member);
  if (!member || (member->leaving && !stays)) return nothing_to_do();
  if (member->voter != c.voter) return stale("the replica should have another role now");
  if (member->confirmed) return nothing_to_do();
  GroupRecord group = *found;
  *find_member(group, c.replica) = {.replica = c.replica,
                                    .voter = c.voter,
                                    .confirmed = true,
                                    .is_copy = member->is_copy,
                                    .is_suspect = member->is_suspect};
  if (group.takeover && group.takeover->to == c.replica) group.takeover.reset();
  edit().put_group(std::move(group));
  return done();
}

// -- Groups.

RegistryOutcome Registry::run(const CreateGroup& c) {
  if (c.group == kRegistryGroup) return invalid("group 0 is the registry");
  NewGroup group{c.group, {}};
  for (const NodeId node : c.nodes) group.members.push_back({node, Place::kVoter});
  NewGroupOutcome made = create(group, c.created_ms);
  if (made.code != RegistryCode::kOk) return refuse(made.code, std::move(made.text));
  return made.created ? done() : nothing_to_do();
}

RegistryOutcome Registry::run(const AddMember& c) {
  if (c.group == kRegistryGroup) return conflict("group 0 already has a member on every node");
  const GroupRecord* found = view_->group(c.group);
  if (!found) return no_such_group(c.group);
  const NodeRecord* node = view_->node(c.node);
  if (!node) return not_found(node_text(c.node) + " is not a member of the cluster");
  if (node->state == NodeState::kLeaving)
    return conflict(node_text(c.node) + " is leaving the cluster");
  if (const MemberRecord* member = found->member_on(c.node)) {
    if (member->voter == c.voter) return nothing_to_do(member->replica);
    return conflict(node_text(c.node) + " is a member of " + group_text(c.group) +
                    " in another role");
  }
  MR_RETURN_IF_ERROR(judge_newcomer(*found, c.node));
  if (!member_to_call_back(*found, c.node)) {
    if (found->members.size() >= limits::kGroupMembersMax) {
      return exhausted(group_text(c.group) + " has " + std::to_string(limits::kGroupMembersMax) +
                       " members, its limit");
    }
    if (!serials_left(1)) return serials_used_up();
  }
  return done(give_place(c.group, c.node, c.voter ? Place::kVoter : Place::kLearner, false));
}

RegistryOutcome Registry::run(const RemoveMember& c) {
  if (c.group == kRegistryGroup) {
    return conflict(
        "a node leaves group 0 only when it leaves its last group or is removed from the cluster");
  }
  const GroupRecord* found = view_->group(c.group);
  if (!found) return no_such_group(c.group);
  const MemberRecord* member = found->member_on(c.node);
  if (!member) {
    for (const MemberRecord& m : found->members) {
      if (m.replica.node() == c.node) return nothing_to_do(m.replica);  // Its removal is under way.
    }
    return not_found(node_text(c.node) + " is not a member of " + group_text(c.group));
  }
  if (member->voter && voters_without(*found, member->replica) == 0) {
    return conflict(node_text(c.node) + " has the last voter of " + group_text(c.group));
  }
  GroupRecord group = *found;
  const ReplicaId replica = member->replica;
  find_member(group, replica)->leaving = true;
  edit().put_group(std::move(group));
  return done(replica);
}

RegistryOutcome Registry::run(const ReplicaRemoved& c) {
  const GroupRecord* found = view_->group(c.group);
  if (!found) return no_such_group(c.group);
  const MemberRecord* member = found->member(c.replica);
  if (!member) return nothing_to_do();
  if (!member->leaving && !member->confirmed) return conflict("the replica is still being added");
  const bool wanted_again = !member->leaving;
  const bool voter = member->voter;
  // Losing its last range does not remove a node from the cluster; only explicit groups count.
  // Neither does losing the replica of a replaced disk, whose successor is a member by then.
  const bool has_successor = has_feature(view_->cluster_version(), Feature::kReplacedDisks) &&
                             found->member_on(c.replica.node()) != nullptr;
  const bool node_stays = member->node_stays || found->range || has_successor;
  if (wanted_again && !serials_left(1)) return serials_used_up();
  GroupRecord group = *found;
  std::erase_if(group.members, [&](const MemberRecord& m) { return m.replica == c.replica; });
  if (wanted_again) add_member(group, take_serial(c.replica.node()), voter);
  if (wanted_again && group.range &&
      !view_->operations().of_group(OperationKind::kChangeMembers, c.group)) {
    // shrink_ranges() has counted on this replica when it removed those of leaving nodes. They stay
    // until its successor is confirmed.
    for (MemberRecord& other : group.members) {
      const NodeId node = other.replica.node();
      if (!is_leaving(node) || !has_its_disk(*view_, other.replica)) continue;
      if (other.confirmed && !other.differs && !group.member_on(node)) other.leaving = false;
    }
  }
  edit().put_group(std::move(group));
  if (wanted_again && voter) keep_needed_voters(c.group);
  if (!node_stays || is_leaving(c.replica.node())) finish_departure(c.replica.node());
  return done();
}

RegistryOutcome Registry::run(const SetRole& c) {
  if (c.group == kRegistryGroup)
    return conflict("the cluster chooses the voters of group 0 automatically");
  const GroupRecord* found = view_->group(c.group);
  if (!found) return no_such_group(c.group);
  const MemberRecord* member = found->member(c.replica);
  if (!member || member->leaving) {
    return not_found("the replica is not a member of " + group_text(c.group));
  }
  if (member->voter == c.voter) return nothing_to_do(c.replica);
  if (!c.voter && voters_without(*found, c.replica) == 0) {
    return conflict("it is the last voter of " + group_text(c.group));
  }
  GroupRecord group = *found;
  find_member(group, c.replica)->voter = c.voter;
  find_member(group, c.replica)->confirmed = false;
  edit().put_group(std::move(group));
  return done(c.replica);
}

}  // namespace multiraft::registry

#include "legacy/old_registry.h"

#include <algorithm>
#include <utility>

#include "base/cluster_version.h"
#include "base/field_codec.h"
#include "registry/codec.h"

namespace multiraft::legacy {
namespace {

// The limits decided about commands, so they are those of 17b2f40, whatever today's are.
constexpr uint64_t kOldNodeIdMax = 0xffff'fffe;
constexpr size_t kOldNodesMax = 1'024;
constexpr size_t kOldGroupsMax = 100'000;
constexpr size_t kOldMembersMax = 64;
constexpr size_t kOldAddressBytesMax = 256;

constexpr GroupId kGroupZero{0};
constexpr uint8_t kVoterFlag = 1;
constexpr uint8_t kLeavingFlag = 2;
constexpr uint8_t kMemberState = 1;
constexpr uint8_t kLeavingState = 2;

StateDirId read_uuid(ByteReader& in) { return {in.u64(), in.u64()}; }

std::string read_address(ByteReader& in) {
  const std::string_view address = in.sized();
  if (address.empty() || address.size() > kOldAddressBytesMax) in.fail();
  return std::string(address);
}

NodeId read_node_id(ByteReader& in) {
  const NodeId node(in.u64());
  if (!node || node.value > kOldNodeIdMax) in.fail();
  return node;
}

}  // namespace

// -- Snapshots.

Result<OldRegistry> OldRegistry::read(std::string_view snapshot) {
  ByteReader in(snapshot);
  if (in.u32() != 1) in.fail();
  OldRegistry state;
  FieldDecoder{in}(state.cluster_, state.next_serial_, state.version_);
  const uint32_t nodes = in.u32();
  const uint32_t groups = in.u32();
  for (uint32_t i = 0; i < nodes && !in.failed(); ++i) {
    Node& node = state.nodes_[read_node_id(in)];
    node = {read_uuid(in), in.u8() == kLeavingState, in.u32(), read_address(in), read_address(in)};
  }
  for (uint32_t i = 0; i < groups && !in.failed(); ++i) {
    Group& group = state.groups_[GroupId(in.u64())];
    for (uint32_t left = in.u32(); left > 0 && !in.failed(); --left) {
      const ReplicaId replica(in.u64());
      const uint8_t flags = in.u8();
      group.members[replica] = {(flags & kVoterFlag) != 0, (flags & kLeavingFlag) != 0};
    }
    for (uint32_t left = in.u32(); left > 0 && !in.failed(); --left) {
      group.founders.insert(ReplicaId(in.u64()));
    }
  }
  if (!in.complete() || (!state.cluster_ && nodes > 0)) {
    return Status(StatusCode::kCorruption, "the snapshot of the registry is malformed");
  }
  MR_RETURN_IF_ERROR(registry::RegistryReader::read(state.snapshot()).status());
  return state;
}

std::string OldRegistry::snapshot() const {
  std::set<GroupId> all;
  for (const auto& [id, group] : groups_) all.insert(all.end(), id);
  return encode(all);
}

/// No member is marked as confirmed: the leaders of the groups report what they really have.
std::string OldRegistry::encode(const std::set<GroupId>& groups) const {
  std::string bytes;
  ByteWriter out(bytes);
  FieldEncoder io{out};
  // The cluster starts at the lowest version, so that it compares its replicas when that rises.
  io(uint32_t{3}, cluster_, cluster_ ? kFirstClusterVersion : uint32_t{0}, next_serial_, version_);
  // It was not restored from another registry, so no serial numbers are lost.
  io(uint64_t{0}, uint32_t{0});
  io(static_cast<uint32_t>(nodes_.size()), static_cast<uint32_t>(groups.size()));
  for (const auto& [id, node] : nodes_) {
    io(id, node.uuid, node.leaving ? kLeavingState : kMemberState, node.serial_floor);
    io(node.raft_address, node.api_address, kFirstClusterVersion, kFirstClusterVersion);
  }
  for (const GroupId id : groups) {
    const Group& group = groups_.at(id);
    io(id, static_cast<uint32_t>(group.members.size()));
    for (const auto& [replica, member] : group.members) {
      const int flags = (member.voter ? kVoterFlag : 0) | (member.leaving ? kLeavingFlag : 0);
      io(replica, static_cast<uint8_t>(flags));
    }
    io(std::vector<ReplicaId>(group.founders.begin(), group.founders.end()));
  }
  return bytes;
}

// -- Commands.

std::string OldRegistry::translate(std::string_view command, LogIndex index) {
  edited_ = {kGroupZero};  // A snapshot is not valid without it.
  ByteReader in(command);
  if (!run(in)) return {};
  version_ = index;
  return std::string(registry::kImportedChange) + encode(edited_);
}

bool OldRegistry::run(ByteReader& in) {
  // In the order of their numbers.
  static constexpr bool (OldRegistry::*kCommands[])(ByteReader&) = {
      &OldRegistry::bootstrap,  &OldRegistry::register_node, &OldRegistry::create_group,
      &OldRegistry::add_member, &OldRegistry::remove_member, &OldRegistry::replica_removed,
      &OldRegistry::set_role,   &OldRegistry::update_node,   &OldRegistry::mark_node_leaving};
  if (in.u8() != 1) return false;
  const size_t number = in.u8();
  return number >= 1 && number <= std::size(kCommands) && (this->*kCommands[number - 1])(in);
}

bool OldRegistry::bootstrap(ByteReader& in) {
  const ClusterId cluster(in.u64());
  const NodeId id = read_node_id(in);
  const Node node{read_uuid(in), false, 0, read_address(in), read_address(in)};
  const GroupId initial(in.u64());
  if (!in.complete() || cluster_ || !cluster || node.uuid.empty() || !initial) return false;
  if (!serials_left(2)) return false;
  cluster_ = cluster;
  nodes_[id] = node;
  found(kGroupZero, {id});
  found(initial, {id});
  return true;
}

bool OldRegistry::register_node(ByteReader& in) {
  const NodeId id = read_node_id(in);
  const StateDirId uuid = read_uuid(in);
  const StateDirId replaces = read_uuid(in);
  const Node node{uuid, false, next_serial_ - 1, read_address(in), read_address(in)};
  const GroupId initial(in.u64());
  if (!in.complete() || !cluster_ || uuid.empty() || !initial) return false;
  const auto before = nodes_.find(id);
  const bool is_known = before != nodes_.end();
  if (is_known && before->second.uuid == uuid) {
    return !before->second.leaving && groups_.at(kGroupZero).member_on(id) &&
           take_addresses(node, before->second);
  }
  if (!groups_.contains(initial) || replaces != (is_known ? before->second.uuid : StateDirId())) {
    return false;
  }
  std::vector<GroupId> groups = groups_of(id);
  if ((!is_known && nodes_.size() >= kOldNodesMax) || !serials_left(groups.size() + 2)) {
    return false;
  }
  nodes_[id] = node;
  groups.insert(groups.begin(), kGroupZero);
  for (const GroupId group : groups) {
    // The node has lost its disk, and gets a new replica for each former one.
    const ReplicaId former = groups_.at(group).member_on(id);
    if (!is_known || !former) continue;
    Member& member = edit(group).members.at(former);
    member.leaving = true;
    add(group, id, member.voter);
  }
  if (!groups_.at(kGroupZero).member_on(id)) add(kGroupZero, id, false);
  if (!groups_.at(initial).member_on(id)) add(initial, id, true);
  elect_voters();
  return true;
}

bool OldRegistry::create_group(ByteReader& in) {
  const GroupId group(in.u64());
  const uint32_t count = in.u32();
  if (!group || count == 0 || count > kOldMembersMax) return false;
  std::set<NodeId> nodes;
  for (uint32_t i = 0; i < count; ++i) {
    const auto node = nodes_.find(NodeId(in.u64()));
    if (node == nodes_.end() || node->second.leaving) return false;
    nodes.insert(node->first);
  }
  if (!in.complete() || nodes.size() != count || groups_.contains(group)) return false;
  if (groups_.size() >= kOldGroupsMax || !serials_left(count)) return false;
  found(group, nodes);
  return true;
}

bool OldRegistry::add_member(ByteReader& in) {
  const GroupId id(in.u64());
  const auto node = nodes_.find(NodeId(in.u64()));
  bool voter = false;
  FieldDecoder{in}(voter);
  const Group* group = user_group(id);
  if (!in.complete() || !group || node == nodes_.end() || node->second.leaving) return false;
  if (group->member_on(node->first) || group->members.size() >= kOldMembersMax) return false;
  if (!serials_left(1)) return false;
  add(id, node->first, voter);
  return true;
}

bool OldRegistry::remove_member(ByteReader& in) {
  const GroupId id(in.u64());
  const NodeId node(in.u64());
  const Group* group = user_group(id);
  const ReplicaId replica = group ? group->member_on(node) : ReplicaId();
  if (!in.complete() || !replica) return false;
  if (group->members.at(replica).voter && !group->has_voter_besides(replica)) return false;
  edit(id).members.at(replica).leaving = true;
  return true;
}

bool OldRegistry::replica_removed(ByteReader& in) {
  const auto group = groups_.find(GroupId(in.u64()));
  const ReplicaId replica(in.u64());
  if (!in.complete() || group == groups_.end()) return false;
  const auto member = group->second.members.find(replica);
  if (member == group->second.members.end() || !member->second.leaving) return false;
  edit(group->first).members.erase(member);
  finish_departure(replica.node());
  return true;
}

bool OldRegistry::set_role(ByteReader& in) {
  const GroupId id(in.u64());
  const ReplicaId replica(in.u64());
  bool voter = false;
  FieldDecoder{in}(voter);
  const Group* group = user_group(id);
  if (!in.complete() || !group || !group->members.contains(replica)) return false;
  const Member& member = group->members.at(replica);
  if (member.leaving || member.voter == voter) return false;
  if (!voter && !group->has_voter_besides(replica)) return false;
  edit(id).members.at(replica).voter = voter;
  return true;
}

bool OldRegistry::update_node(ByteReader& in) {
  const auto node = nodes_.find(NodeId(in.u64()));
  const Node sent{read_uuid(in), false, 0, read_address(in), read_address(in)};
  return in.complete() && node != nodes_.end() && node->second.uuid == sent.uuid &&
         take_addresses(sent, node->second);
}

bool OldRegistry::mark_node_leaving(ByteReader& in) {
  const NodeId id(in.u64());
  const auto node = nodes_.find(id);
  if (!in.complete() || node == nodes_.end() || node->second.leaving) return false;
  const std::vector<GroupId> groups = groups_of(id);
  for (const GroupId group : groups) {
    const ReplicaId replica = groups_.at(group).member_on(id);
    if (replica && !groups_.at(group).has_voter_besides(replica)) return false;
  }
  node->second.leaving = true;
  for (const GroupId group : groups) {
    if (const ReplicaId replica = groups_.at(group).member_on(id)) {
      edit(group).members.at(replica).leaving = true;
    }
  }
  finish_departure(id);
  return true;
}

// -- What the commands share.

ReplicaId OldRegistry::Group::member_on(NodeId node) const {
  for (const auto& [replica, member] : members) {
    if (replica.node() == node && !member.leaving) return replica;
  }
  return {};
}

bool OldRegistry::Group::has_replica_on(NodeId node) const {
  return std::any_of(members.begin(), members.end(),
                     [node](const auto& member) { return member.first.node() == node; });
}

bool OldRegistry::Group::has_voter_besides(ReplicaId replica) const {
  return std::any_of(members.begin(), members.end(), [replica](const auto& member) {
    return member.second.voter && !member.second.leaving && member.first != replica;
  });
}

bool OldRegistry::take_addresses(const Node& from, Node& node) {
  if (node.raft_address == from.raft_address && node.api_address == from.api_address) return false;
  node.raft_address = from.raft_address;
  node.api_address = from.api_address;
  return true;
}

void OldRegistry::found(GroupId group, const std::set<NodeId>& nodes) {
  for (const NodeId node : nodes) add(group, node, true);
  Group& made = edit(group);
  for (const auto& [replica, member] : made.members) made.founders.insert(replica);
}

void OldRegistry::add(GroupId group, NodeId node, bool voter) {
  edit(group).members[ReplicaId::make(node, next_serial_++)] = {voter, false};
}

/// A node without other groups leaves group 0, and is forgotten once that is done.
void OldRegistry::finish_departure(NodeId node) {
  if (!nodes_.contains(node) || !groups_of(node).empty()) return;
  Group& zero = edit(kGroupZero);
  if (!zero.has_replica_on(node)) {
    nodes_.erase(node);
    return;
  }
  nodes_.at(node).leaving = true;
  if (const ReplicaId replica = zero.member_on(node)) {
    zero.members.at(replica).leaving = true;
    elect_voters();
  }
}

/// Group 0 has 1, 3 or 5 voters: those that vote already, and then the oldest members.
void OldRegistry::elect_voters() {
  std::map<ReplicaId, Member>& members = edit(kGroupZero).members;
  std::vector<ReplicaId> candidates;
  for (const auto& [replica, member] : members) {
    if (!member.leaving) candidates.push_back(replica);
  }
  std::sort(candidates.begin(), candidates.end(), [&members](ReplicaId a, ReplicaId b) {
    return std::pair(!members.at(a).voter, a.serial()) <
           std::pair(!members.at(b).voter, b.serial());
  });
  const size_t voters = candidates.size() >= 5 ? 5 : candidates.size() >= 3 ? 3 : 1;
  for (size_t i = 0; i < candidates.size(); ++i) members.at(candidates[i]).voter = i < voters;
}

std::vector<GroupId> OldRegistry::groups_of(NodeId node) const {
  std::vector<GroupId> found;
  for (const auto& [id, group] : groups_) {
    if (id != kGroupZero && group.has_replica_on(node)) found.push_back(id);
  }
  return found;
}

const OldRegistry::Group* OldRegistry::user_group(GroupId group) const {
  const auto found = groups_.find(group);
  return group == kGroupZero || found == groups_.end() ? nullptr : &found->second;
}

OldRegistry::Group& OldRegistry::edit(GroupId group) {
  edited_.insert(group);
  return groups_[group];
}

}  // namespace multiraft::legacy

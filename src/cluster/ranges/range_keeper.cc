#include "cluster/ranges/range_keeper.h"

#include <algorithm>
#include <utility>
#include <vector>

#include "base/feature.h"
#include "base/range_groups.h"
#include "cluster/common/local_range.h"
#include "kv/command.h"
#include "kv/revision_floor.h"
#include "registry/node_choice.h"
#include "registry/single_voter.h"

namespace multiraft::cluster {
namespace {

constexpr size_t kFoundersMax = 3;

/// Every node has a replica of group 0, so its leader regularly hears from all live nodes.
std::vector<NodeId> live_nodes(const raft::RaftStatus& registry) {
  std::vector<NodeId> nodes = {registry.id.node()};
  for (const raft::MemberProgress& member : registry.members) {
    if (member.recent_active && member.id != registry.id) nodes.push_back(member.id.node());
  }
  std::sort(nodes.begin(), nodes.end());
  return nodes;
}

/// The oldest other range with a replica on the node; 0 if there is none.
GroupId oldest_range_on(const registry::RegistryView& view, NodeId node, GroupId except) {
  GroupId oldest;
  view.ranges().for_each([&](const registry::RangeEntry& range) {
    if (range.group == except || (oldest && oldest < range.group)) return;
    if (view.group(range.group)->member_on(node)) oldest = range.group;
  });
  return oldest;
}

}  // namespace

RangeKeeper::RangeKeeper(NodeContext& context, Remnants& remnants, bool has_keyspace)
    : context_(context),
      remnants_(remnants),
      has_keyspace_(has_keyspace),
      backoff_(context.timing.heartbeat_ns / 2, 10 * context.timing.election_ns) {}

void RangeKeeper::on_leading(GroupId group) {
  if (group == registry::kRegistryGroup) return look();
  if (is_range_group(group)) claim(group);
}

void RangeKeeper::look() {
  if (!has_keyspace_ || !context_.leads_registry()) return;
  const std::shared_ptr<const registry::RegistryView> view = context_.view();
  if (!has_feature(view->cluster_version(), Feature::kRanges)) return;
  if (view->ranges().size() > 0 || std::exchange(busy_, true)) return;
  context_.replica_status(registry::kRegistryGroup,
                          [this](const Result<host::ReplicaStatus>& status) {
                            create(status ? live_nodes(status->raft) : std::vector<NodeId>());
                          });
}

void RangeKeeper::create(const std::vector<NodeId>& live) {
  const std::shared_ptr<const registry::RegistryView> view = context_.view();
  std::vector<NodeId> staying;
  for (const NodeId id : live) {
    const registry::NodeRecord* node = view->node(id);
    if (node && node->state == registry::NodeState::kMember) staying.push_back(id);
  }
  if (const NodeId only = registry::voting_node(*view)) staying = {only};
  const registry::EnableRanges command{
      registry::choose_range_voters(*view, {}, {}, staying, kFoundersMax)};
  if (command.nodes.empty()) return look_again();
  context_.propose(command, [this](const Outcome&) { look_again(); });
}

void RangeKeeper::look_again() {
  context_.after(backoff_.next_ns(context_.random), [this] {
    busy_ = false;
    look();
  });
}

/// Each new leader repeats this until the borders have changed. Repeated claims have no effect.
void RangeKeeper::claim(GroupId group) {
  const std::shared_ptr<const registry::RegistryView> view = context_.view();
  const registry::GroupRecord* record = view->group(group);
  // After a restart, the range may have a leader before the registry here has applied its creation.
  const bool is_registry_behind =
      view->ranges().size() == 0 || group.value - kFirstRangeGroup.value >= view->next_serial();
  if (!record && is_registry_behind) return claim_later(group);
  // Only ranges with founders claim keys.
  if (!record || !record->range || record->founders.empty()) return;
  const SharedBytes command = kv::encode_claim(record->range->start, record->range->end);
  // The first range of a cluster has no predecessor.
  if (record->range->version == 1 && view->restorations() == 0) return write(group, command, [] {});
  read_local_range(context_, group, [this, group, command](const Result<LocalRange>& local) {
    if (local && local->descriptor.version == 0) return raise_and_claim(group, command);
    if (!local && local.status().code() != StatusCode::kNotFound) claim_later(group);
  });
}

/// The keys belonged to a lost range, whose ETags must never come again. The range serves nobody
/// before its claim, so its revisions are raised and its keys are loaded first.
void RangeKeeper::raise_and_claim(GroupId group, const SharedBytes& command) {
  const auto raise = [this, group, command](const Result<LocalRange>& other) {
    const kv::Revision known(other ? other->descriptor.base : 0);
    const kv::Revision floor = kv::replacement_floor(known, context_.unix_ms());
    write(group, kv::encode_load({std::min(floor, kv::kLoadFloorMax)}), [this, group, command] {
      remnants_.refill(group, [this, group, command](const Status& filled) {
        if (filled) return write(group, command, [] {});
        context_.after(10 * context_.timing.election_ns, [this, group] { claim(group); });
      });
    });
  };
  const GroupId other = oldest_range_on(*context_.view(), context_.self, group);
  if (!other) return raise(Status(StatusCode::kNotFound, "no other range"));
  read_local_range(context_, other, raise);
}

void RangeKeeper::write(GroupId group, SharedBytes command, Task next) {
  context_.host.write(
      group, std::move(command), context_.executor,
      context_.guard_posted<host::WriteResult>(
          [this, group, next = std::move(next)](const host::WriteResult& result) mutable {
            if (result.status) return next();
            if (result.status.code() != StatusCode::kNotFound) claim_later(group);
          }));
}

void RangeKeeper::claim_later(GroupId group) {
  context_.after(context_.timing.heartbeat_ns, [this, group] { claim(group); });
}

}  // namespace multiraft::cluster

#include "cluster/ranges/range_keeper.h"

#include <algorithm>
#include <string>
#include <utility>
#include <vector>

#include "base/range_groups.h"
#include "kv/command.h"

namespace multiraft::cluster {
namespace {

/// The first version of the cluster with ranges.
constexpr uint32_t kRangesVersion = 2;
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

}  // namespace

RangeKeeper::RangeKeeper(NodeContext& context, bool has_keyspace)
    : context_(context),
      has_keyspace_(has_keyspace),
      backoff_(context.timing.heartbeat_ns / 2, 10 * context.timing.election_ns) {}

void RangeKeeper::on_leading(GroupId group) {
  if (group == registry::kRegistryGroup) return look();
  if (is_range_group(group)) claim(group);
}

void RangeKeeper::look() {
  if (!has_keyspace_ || !context_.leads_registry()) return;
  const std::shared_ptr<const registry::RegistryView> view = context_.view();
  if (view->cluster_version() < kRangesVersion) return;
  if (view->ranges().size() > 0 || std::exchange(busy_, true)) return;
  context_.host.status(registry::kRegistryGroup, context_.executor,
                       context_.guard_posted([this](const Result<host::ReplicaStatus>& status) {
                         create(status ? live_nodes(status->raft) : std::vector<NodeId>());
                       }));
}

void RangeKeeper::create(const std::vector<NodeId>& live) {
  const std::shared_ptr<const registry::RegistryView> view = context_.view();
  registry::EnableRanges command;
  for (const NodeId id : live) {
    const registry::NodeRecord* node = view->node(id);
    const bool stays = node && node->state == registry::NodeState::kMember;
    if (stays && command.nodes.size() < kFoundersMax) command.nodes.push_back(id);
  }
  if (command.nodes.empty()) return look_again();
  context_.propose(command, [this](const Result<registry::RegistryOutcome>&) { look_again(); });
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
  if (record && (!record->range || record->range->version != 1)) return;
  const auto later = [this, group] {
    context_.after(context_.timing.heartbeat_ns, [this, group] { claim(group); });
  };
  if (!record && view->ranges().size() > 0) return;  // Only the first range claims keys.
  if (!record) return later();                       // The registry here is outdated.
  context_.host.write(group, kv::encode_claim(record->range->start, record->range->end),
                      context_.executor,
                      context_.guard_posted([later](const host::WriteResult& result) {
                        const StatusCode code = result.status.code();
                        if (!result.status && code != StatusCode::kNotFound) later();
                      }));
}

}  // namespace multiraft::cluster

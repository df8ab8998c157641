#include "cluster/members/leader_hints.h"

#include <algorithm>
#include <utility>

#include "base/coverage.h"
#include "base/small_limits.h"
#include "cluster/common/ask.h"

namespace multiraft::cluster {
namespace {

/// Members asked at the same time: a single one may be dead, or not know the leader either.
constexpr size_t kAskedMax = 3;
constexpr int64_t kPatienceHeartbeats = 3;
/// Above this number, hints that nobody waits for are dropped.
constexpr size_t kHintsMax = 1'024;

bool is_member(const registry::GroupRecord& record, NodeId node) {
  return std::ranges::any_of(record.members, [node](const registry::MemberRecord& member) {
    return member.replica.node() == node && (member.voter || member.leaving);
  });
}

}  // namespace

bool LeaderHints::usable(const Hint& hint, const registry::GroupRecord& record) {
  if (!hint.leader || !is_member(record, hint.leader)) return false;
  if (context_.now() - hint.known_at > context_.timing.heartbeat_ns) return false;
  const nodes::Contact contact = context_.host.transport().contact(hint.leader);
  return contact.last_failed <= hint.known_at;
}

void LeaderHints::find(GroupId group, Callback<void(NodeId)> done) {
  const std::shared_ptr<const registry::RegistryView> view = context_.view();
  const registry::GroupRecord* record = view->group(group);
  if (!record) return done(NodeId());
  Hint& hint = hints_[group];
  if (hint.waiting.empty() && usable(hint, *record)) return done(hint.leader);
  hint.waiting.push_back(std::move(done));
  if (hint.waiting.size() == 1) ask(group, *record);
}

void LeaderHints::ask(GroupId group, const registry::GroupRecord& record) {
  std::vector<NodeId> members;
  for (const registry::MemberRecord& m : record.members) {
    if (m.replica.node() != context_.self) members.push_back(m.replica.node());
  }
  // If the group has lost its majority, each request would otherwise wait for the silent members.
  const uint32_t worker = context_.host.worker_of(registry::kRegistryGroup);
  std::erase_if(members, [&](NodeId node) { return context_.host.is_silent(worker, node); });
  // Prefer nodes that were heard from recently, since the others may be dead.
  const auto heard = [this](NodeId node) {
    const nodes::Contact contact = context_.host.transport().contact(node);
    return std::pair(contact.connected, contact.last_heard);
  };
  std::stable_sort(members.begin(), members.end(),
                   [&](NodeId a, NodeId b) { return heard(a) > heard(b); });
  if (members.size() > kAskedMax) members.resize(kAskedMax);
  const uint64_t round = next_round_++;
  hints_[group].round = round;
  hints_[group].open = members.size() + 1;
  for (NodeId node : members) {
    ask_node(context_, node, LeaderHint{group}, kPatienceHeartbeats * context_.timing.heartbeat_ns,
             [this, group, round](const Result<NodeId>& leader) {
               answered(group, round, leader ? *leader : NodeId());
             });
  }
  context_.post([this, group, round] { answered(group, round, NodeId()); });
}

/// The first member that knows a leader decides; other answers are not awaited.
void LeaderHints::answered(GroupId group, uint64_t round, NodeId leader) {
  const auto found = hints_.find(group);
  if (found == hints_.end() || found->second.round != round) return;
  Hint& hint = found->second;
  --hint.open;
  const std::shared_ptr<const registry::RegistryView> view = context_.view();
  const registry::GroupRecord* record = view->group(group);
  const bool known = leader && record && is_member(*record, leader);
  if (known) {
    hint.leader = leader;
    hint.known_at = context_.now();
  }
  if (!known && hint.open > 0) return;
  if (hint.waiting.empty()) return;  // Another answer was faster.
  if (!known) {
    MR_COVERAGE("meta: no member knows who leads the group");
    hint.leader = {};
  }
  for (auto& done : std::exchange(hint.waiting, {})) done(hint.leader);
  if (hints_.size() <= limit_of("leader hints", kHintsMax)) return;
  std::erase_if(hints_, [](const auto& entry) { return entry.second.waiting.empty(); });
}

void LeaderHints::answer(GroupId group, Callback<void(NodeId)> done) {
  context_.replica_status(
      group, [done = std::move(done)](const Result<host::ReplicaStatus>& status) mutable {
        done(status ? status->raft.soft_state.leader.node() : NodeId());
      });
}

}  // namespace multiraft::cluster

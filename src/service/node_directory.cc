#include "service/node_directory.h"

#include <algorithm>
#include <map>
#include <optional>
#include <set>
#include <utility>

namespace multiraft::service {
namespace {

/// Used without gossip, for connections alone. A live node sends something every second.
constexpr int64_t kSuspectNs = 3 * env::kSecond;
constexpr int64_t kGoneNs = 10 * env::kSecond;

std::string state_of(const std::optional<nodes::MemberView>& member, const nodes::Contact& contact,
                     env::MonotonicTime now) {
  using nodes::MemberState;
  if (member && member->facts.draining && !member->gone()) return "draining";
  const bool heard = contact.last_heard.ns != INT64_MIN;
  const int64_t silent_ns = heard ? now - contact.last_heard : INT64_MAX;
  // The node's own messages count more than reports of others.
  if (contact.connected && silent_ns < kSuspectNs / 2) return "live";
  if (!member) return silent_ns < kSuspectNs ? "live" : silent_ns < kGoneNs ? "suspect" : "dead";
  return member->gone() ? "dead" : member->state == MemberState::kSuspect ? "suspect" : "live";
}

std::optional<uint64_t> ms_since(env::MonotonicTime when, env::MonotonicTime now) {
  if (when.ns == INT64_MIN) return std::nullopt;
  return static_cast<uint64_t>(std::max<int64_t>(now - when, 0) / env::kMillisecond);
}

void add_facts(const nodes::MemberView& member, env::MonotonicTime now, NodeInfo& info) {
  const nodes::NodeFacts& facts = member.facts;
  info.age_ms = ms_since(member.told_at, now);
  info.version = facts.version;
  info.started_unix_s = facts.started_unix_s;
  info.labels = facts.labels;
  info.disk_total_bytes = facts.disk_total_bytes;
  info.disk_free_bytes = facts.disk_free_bytes;
  info.cpu_per_mille = facts.cpu_per_mille;
}

}  // namespace

bool is_gone(nodes::NodeTable& table, NodeId node, env::MonotonicTime now) {
  const std::optional<nodes::MemberView> member = table.member(node);
  if (!member || !member->gone()) return false;
  // A removed node may still be running and sending.
  return member->state == nodes::MemberState::kRemoved ||
         !table.contacts().contact(node).alive(now, kSuspectNs / 2);
}

bool is_dead(nodes::NodeTable& table, NodeId node, env::MonotonicTime now) {
  if (table.member(node)) return is_gone(table, node, now);
  return state_of(std::nullopt, table.contacts().contact(node), now) == "dead";
}

std::vector<NodeInfo> list_known_nodes(const registry::RegistryView& view, nodes::NodeTable& table,
                                       NodeId self, env::MonotonicTime now) {
  std::map<NodeId, NodeInfo> nodes;
  std::set<NodeId> drained;
  std::map<NodeId, nodes::MemberView> members;
  for (nodes::MemberView& member : table.members()) {
    const NodeId node = member.node;
    if (member.state != nodes::MemberState::kRemoved) {
      nodes[node].api_address = member.facts.api_address;
      nodes[node].raft_address = member.facts.raft_address;
    }
    members.emplace(node, std::move(member));
  }
  for (const registry::NodeRecord& record : view.nodes()) {
    const auto member = members.find(record.id);
    // It was removed, but the registry here is outdated.
    if (member != members.end() && member->second.state == nodes::MemberState::kRemoved) continue;
    NodeInfo& info = nodes[record.id];
    info.raft_address = record.raft_address;
    info.api_address = record.api_address;
    if (record.draining) drained.insert(record.id);
    if (record.state == registry::NodeState::kLeaving) info.state = "leaving";
  }
  const auto led = table.leaders().led_by_node();
  std::vector<NodeInfo> list;
  for (auto& [node, info] : nodes) {
    info.id = node;
    info.self = node == self;
    const nodes::Contact contact = table.contacts().contact(node);
    std::optional<nodes::MemberView> member;
    if (const auto found = members.find(node); found != members.end()) member = found->second;
    if (member) add_facts(*member, now, info);
    info.last_heard_ms =
        ms_since(std::max(contact.last_heard, member ? member->heard_at : contact.last_heard), now);
    if (info.self) {
      info.last_heard_ms = info.age_ms = 0;
      if (info.state.empty()) info.state = member && member->facts.draining ? "draining" : "live";
    }
    const std::string state = info.self ? info.state : state_of(member, contact, now);
    info.dead = state == "dead";
    info.is_too_old = table.versions().is_too_old(node);
    if (info.state.empty()) info.state = state;
    if (info.state == "live" && drained.contains(node)) info.state = "draining";
    if (const auto leads = led.find(node.value); leads != led.end()) info.leaders = leads->second;
    list.push_back(std::move(info));
  }
  return list;
}

}  // namespace multiraft::service

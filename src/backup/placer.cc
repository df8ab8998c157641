#include "backup/placer.h"

#include <algorithm>
#include <boost/json/array.hpp>
#include <boost/json/object.hpp>
#include <string_view>
#include <tuple>

#include "registry/targets.h"

namespace multiraft::backup {
namespace {

namespace json = boost::json;

std::vector<NodeId> nodes_of(const registry::GroupRecord& group, bool voters) {
  std::vector<NodeId> nodes;
  for (const registry::MemberRecord& member : group.members) {
    if (member.voter == voters && !member.leaving) nodes.push_back(member.replica.node());
  }
  return nodes;
}

bool contains(const std::vector<NodeId>& nodes, NodeId node) {
  return std::find(nodes.begin(), nodes.end(), node) != nodes.end();
}

}  // namespace

Placer::Placer(const std::map<NodeId, placement::Labels>& nodes,
               const registry::RegistryView& former) {
  for (const auto& [node, labels] : nodes) {
    topology_.add(node, labels);
    load_[node] = 0;
    const registry::NodeRecord* record = former.node(node);
    const std::string_view zone = record ? record->labels.value(placement::kZoneLabel) : "";
    if (zone != labels.value(placement::kZoneLabel)) rezoned_.insert(node);
  }
}

std::vector<NodeId> Placer::place(const std::vector<NodeId>& former,
                                  const std::vector<NodeId>& voters) {
  const auto role = voters.empty() ? placement::Role::kVoter : placement::Role::kLearner;
  std::vector<NodeId> chosen;
  std::vector<placement::Holder> kept;
  std::vector<placement::Holder> candidates;
  for (const auto& [node, load] : load_) {
    if (contains(voters, node)) {
      kept.push_back({node});
    } else if (contains(former, node) && !rezoned_.contains(node)) {
      kept.push_back({node, role});
      chosen.push_back(node);
    } else {
      candidates.push_back({node, role});
    }
  }
  std::ranges::sort(candidates, {}, [&](const placement::Holder& candidate) {
    return std::tuple(!contains(former, candidate.node), load_.at(candidate.node), candidate.node);
  });
  for (const NodeId node : topology_.choose(kept, candidates, former.size() - chosen.size())) {
    chosen.push_back(node);
  }
  for (const NodeId node : chosen) ++load_[node];
  std::sort(chosen.begin(), chosen.end());
  return chosen;
}

json::object Placer::group_json(const registry::GroupRecord& former) {
  const uint32_t target = std::max(registry::listed_voters(former), former.voters_to_regain);
  // With named members, the restored group would no longer be repaired.
  if (former.is_managed) {
    return {{"id", former.id.value}, {"target_voters", target}};
  }
  const std::vector<NodeId> voters = place(nodes_of(former, true), {});
  json::array members;
  for (const NodeId node : voters) members.emplace_back(node.value);
  for (const NodeId node : place(nodes_of(former, false), voters)) {
    members.push_back(json::object{{"id", node.value}, {"type", "learner"}});
  }
  json::object group{{"id", former.id.value}, {"members", std::move(members)}};
  if (target > voters.size()) group["target_voters"] = target;
  return group;
}

}  // namespace multiraft::backup

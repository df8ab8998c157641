#include "backup/placer.h"

#include <algorithm>
#include <boost/json/array.hpp>
#include <boost/json/object.hpp>
#include <boost/json/serialize.hpp>

#include "base/cluster_version.h"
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

Placer::Placer(const std::vector<NodeId>& nodes, uint64_t cluster_version)
    : has_targets_(has_feature(cluster_version, Feature::kVoterTargets)) {
  for (const NodeId node : nodes) load_.emplace_back(0, node);
}

std::vector<NodeId> Placer::place(const std::vector<NodeId>& former,
                                  const std::vector<NodeId>& taken) {
  std::vector<NodeId> chosen;
  const auto take = [&](std::pair<size_t, NodeId>& node) {
    if (chosen.size() == former.size() || contains(chosen, node.second)) return;
    if (contains(taken, node.second)) return;
    chosen.push_back(node.second);
    ++node.first;
  };
  for (auto& node : load_) {
    if (contains(former, node.second)) take(node);
  }
  std::sort(load_.begin(), load_.end());  // The emptiest first.
  for (auto& node : load_) take(node);
  std::sort(chosen.begin(), chosen.end());
  return chosen;
}

std::string Placer::group_json(const registry::GroupRecord& former) {
  const std::vector<NodeId> voters = place(nodes_of(former, true), {});
  json::array members;
  for (const NodeId node : voters) members.emplace_back(node.value);
  for (const NodeId node : place(nodes_of(former, false), voters)) {
    members.push_back(json::object{{"id", node.value}, {"type", "learner"}});
  }
  json::object group{{"id", former.id.value}, {"members", std::move(members)}};
  const uint32_t target = std::max(registry::listed_voters(former), former.voters_to_regain);
  if (has_targets_ && target > voters.size()) group["target_voters"] = target;
  return json::serialize(group);
}

}  // namespace multiraft::backup

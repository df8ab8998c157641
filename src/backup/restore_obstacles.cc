#include "backup/restore_obstacles.h"

#include <algorithm>
#include <string>
#include <utility>

#include "base/span.h"
#include "env/clock.h"

namespace multiraft::backup {
namespace {

/// A node that is only restarting, or is late under load, is no reason to refuse a restore.
constexpr int64_t kDownNodePatienceNs = 10 * env::kSecond;
/// Running nodes may need a while to remove the data of a large group.
constexpr int64_t kDeletionPatienceNs = 300 * env::kSecond;

std::string name_nodes(const std::vector<NodeId>& nodes) {
  std::string text;
  for (const NodeId node : nodes) text += (text.empty() ? "node " : ", node ") + to_string(node);
  return text;
}

std::vector<NodeId> down_among(std::vector<NodeId> nodes, const ClusterSurvey& cluster) {
  std::erase_if(nodes, [&](NodeId id) {
    const auto node = cluster.nodes.find(id);
    return node == cluster.nodes.end() || !node->second.is_down;
  });
  return nodes;
}

RestoreObstacle check_majority(const std::string& name, const std::vector<NodeId>& voters,
                               const ClusterSurvey& cluster) {
  const std::vector<NodeId> down = down_among(voters, cluster);
  if (down.empty() || 2 * down.size() < voters.size()) return {};
  return {{StatusCode::kUnavailable,
           name + " has no majority, because these voters are unreachable: " + name_nodes(down) +
               ". Start them, or run multiraftctl unsafe recover if they are lost"},
          kDownNodePatienceNs};
}

RestoreObstacle check_deletion(GroupId group, const std::vector<NodeId>& pending,
                               const ClusterSurvey& cluster) {
  const std::string deleted = "group " + to_string(group) + " cannot be created again until ";
  const std::vector<NodeId> down = down_among(pending, cluster);
  if (down.empty()) {
    return {{StatusCode::kUnavailable, deleted + "its former data is removed. Check the log of " +
                                           name_nodes(pending) + " if that does not finish"},
            kDeletionPatienceNs};
  }
  return {{StatusCode::kUnavailable,
           deleted + "its former data is removed, which waits for the unreachable " +
               name_nodes(down) + ". Start that node, or run multiraftctl node remove " +
               to_string(down.front()) + " if it is lost"},
          kDownNodePatienceNs};
}

/// Empty if the port is free for this store.
std::string owner_of_port(uint64_t port, GroupId store, const ClusterSurvey& cluster) {
  for (const auto& [id, group] : cluster.groups) {
    if (id != store && group.store_port == port) return "store " + to_string(id);
  }
  for (const auto& [id, node] : cluster.nodes) {
    for (const std::string& address : node.addresses) {
      if (address.ends_with(":" + std::to_string(port))) return "node " + to_string(id);
    }
  }
  return {};
}

RestoreObstacle check_group(GroupId id, uint64_t port, const ClusterSurvey& cluster) {
  const std::string name = "group " + to_string(id);
  if (const auto group = cluster.groups.find(id); group != cluster.groups.end()) {
    if (port != 0 || group->second.store_port == 0) {
      return check_majority(name, group->second.voters, cluster);
    }
    return {{StatusCode::kConflict,
             name + " is an etcd store here, but not in the backup. Delete it, or choose other "
                    "groups with --only"}};
  }
  const std::string owner = port == 0 ? "" : owner_of_port(port, id, cluster);
  if (!owner.empty()) {
    return {{StatusCode::kConflict,
             "store " + to_string(id) + " needs port " + std::to_string(port) + ", which " + owner +
                 " uses. Restore its file with multiraftctl group restore --etcd-port, and "
                 "anything else with --merge --other-cluster"}};
  }
  const auto deletion = cluster.deletions.find(id);
  if (deletion == cluster.deletions.end()) return {};
  return check_deletion(id, deletion->second, cluster);
}

}  // namespace

RestoreObstacle find_restore_obstacle(const RestoreNeeds& needs, const ClusterSurvey& cluster) {
  RestoreObstacle worst;
  const auto consider = [&worst](RestoreObstacle found) {
    if (found.refusal.is_ok()) return;
    if (worst.refusal.is_ok() || found.patience_ns < worst.patience_ns) worst = std::move(found);
  };
  if (std::ranges::none_of(cluster.nodes, [](const auto& node) { return node.second.is_live; })) {
    consider({{StatusCode::kUnavailable,
               "every node is drained, leaving or unreachable. See multiraftctl node list"},
              kDownNodePatienceNs});
  }
  for (const auto& [group, port] : needs.groups) consider(check_group(group, port, cluster));
  for (const ClusterSurvey::Range& range : cluster.ranges) {
    const auto overlaps = [&](const auto& span) {
      return span_of(range.keys).overlaps(span_of(span));
    };
    if (std::ranges::none_of(needs.spans, overlaps)) continue;
    consider(check_majority("range " + to_string(range.keys.group), range.voters, cluster));
  }
  return worst;
}

}  // namespace multiraft::backup

// Commands for stores, and for the hosts at which nodes serve them.

#include <utility>

#include "base/feature.h"
#include "base/limits.h"
#include "registry/registry.h"
#include "registry/rules.h"

namespace multiraft::registry {

RegistryOutcome Registry::judge_store(GroupId group, const StoreSettings& settings) const {
  if (std::string fault = fault_of(settings); !fault.empty()) return invalid(std::move(fault));
  const auto owner = view_->stores()->find(settings.port);
  const std::string port = std::to_string(settings.port);
  if (owner != view_->stores()->end()) {
    if (owner->second == group) return nothing_to_do();
    return conflict("port " + port + " belongs to the store of " + group_text(owner->second) +
                    ": choose another port");
  }
  // Every node opens the port of every store, and could take this one while that node is down.
  for (const NodeRecord& node : view_->nodes()) {
    if (node.raft_address.ends_with(":" + port) || node.api_address.ends_with(":" + port)) {
      return conflict("port " + port + " is the Raft or API port of " + node_text(node.id) +
                      ": choose another port");
    }
  }
  return nothing_to_do();
}

RegistryOutcome Registry::run(const ChangeStore& c) {
  const GroupRecord* found = view_->group(c.group);
  if (!found) return no_such_group(c.group);
  if (!found->store) {
    return conflict(group_text(c.group) +
                    " is not an etcd store: a group becomes one only when it is created");
  }
  GroupRecord group = *found;
  c.change.apply_to(*group.store);
  if (group == *found) return nothing_to_do();
  MR_RETURN_IF_ERROR(judge_store(c.group, group.store->settings));
  // For the clients of its former port, the store is now deleted.
  const bool may_be_high = found->floor != 0 || found->store->settings.first_revision > 1;
  if (may_be_high && group.store->settings.port != found->store->settings.port &&
      has_feature(view_->cluster_version(), Feature::kGroupFloors)) {
    auto deleted =
        std::make_shared<const DeletedGroups>(after_deletion(*view_, *found, found->floor_ms));
    edit().deleted_groups_ = std::move(deleted);
  }
  group.store->version = new_lasting_version();
  edit().put_group(std::move(group));
  return done();
}

RegistryOutcome Registry::run(const SetEtcdHost& c) {
  const NodeRecord* node = view_->node(c.node);
  if (!node || node->uuid != c.uuid) return not_found(node_text(c.node) + " is not registered");
  if (c.host.size() > limits::kAddressBytesMax) return invalid("the host is too long");
  NodeRecord changed = *node;
  changed.etcd_host = c.host;
  return update_node(std::move(changed));
}

}  // namespace multiraft::registry

// Commands for the keys of nodes and for revocations.

#include <algorithm>
#include <memory>
#include <utility>

#include "base/feature.h"
#include "registry/registry.h"
#include "registry/rules.h"

namespace multiraft::registry {

RegistryOutcome Registry::run(const RevokeKey& c) {
  if (view_->empty()) return no_cluster();
  if (std::string fault = fault_of(c.revocation); !fault.empty()) return invalid(std::move(fault));
  KeyTable table = *view_->keys();
  if (table.is_revoked(c.revocation.fingerprint)) return nothing_to_do();
  for (const NodeKeys& keys : table.nodes) {
    if (keys.fingerprints.back() != c.revocation.fingerprint) continue;
    return conflict(node_text(keys.node) +
                    " uses this certificate: give the node a new key and certificate first, or "
                    "remove it with multiraftctl node remove");
  }
  if (table.is_full()) {
    return exhausted("the cluster has reached its limit of " +
                     std::to_string(KeyTable::kRevocationsMax) +
                     " revocations: delete those of expired certificates with multiraftctl "
                     "security reinstate");
  }
  table.revoke(c.revocation);
  return store_keys(std::move(table));
}

RegistryOutcome Registry::run(const ReinstateKey& c) {
  KeyTable table = *view_->keys();
  const auto is_meant = [&c](const Revocation& each) { return each.fingerprint == c.fingerprint; };
  if (std::erase_if(table.revoked, is_meant) + std::erase_if(table.pending, is_meant) == 0) {
    return not_found("no key with this fingerprint is revoked");
  }
  return store_keys(std::move(table));
}

RegistryOutcome Registry::run(const SetNodeKey& c) {
  const NodeRecord* node = view_->node(c.node);
  if (!node || node->uuid != c.uuid) return not_found(node_text(c.node) + " is not registered");
  if (!c.fingerprint.empty() && !is_fingerprint(c.fingerprint)) {
    return invalid("the fingerprint is malformed");
  }
  KeyTable table = *view_->keys();
  auto keys = std::ranges::lower_bound(table.nodes, c.node, {}, &NodeKeys::node);
  if (!table.keys_of(c.node)) keys = table.nodes.insert(keys, NodeKeys{c.node});
  std::vector<std::string>& latest = keys->fingerprints;
  if (!latest.empty() && latest.back() == c.fingerprint) return nothing_to_do();
  std::erase(latest, c.fingerprint);
  if (latest.size() == NodeKeys::kKeysMax) latest.erase(latest.begin());
  latest.push_back(c.fingerprint);
  return store_keys(std::move(table));
}

Registry::FormerKeys Registry::keys_of_lost_nodes() const {
  return has_feature(view_->cluster_version(), Feature::kRevokingRecoveries)
             ? FormerKeys::kRevoke
             : FormerKeys::kKeepValid;
}

void Registry::erase_node(NodeId node, FormerKeys former) {
  edit().erase_node(node);
  KeyTable table = *view_->keys();
  const NodeKeys* keys = table.keys_of(node);
  if (keys && former == FormerKeys::kRevoke) {
    // The newest key comes first, in case there is no room for all.
    for (auto key = keys->fingerprints.rbegin(); key != keys->fingerprints.rend(); ++key) {
      if (key->empty() || table.holder_count(*key) > 1 || table.is_full()) continue;
      table.pending.push_back({*key, node_text(node) + " was removed"});
    }
  }
  std::erase_if(table.nodes, [node](const NodeKeys& each) { return each.node == node; });
  store_keys(std::move(table));
}

RegistryOutcome Registry::store_keys(KeyTable table) {
  std::erase_if(table.pending,
                [&](const Revocation& each) { return table.holder_count(each.fingerprint) > 0; });
  const auto has_reported = [&](const NodeRecord& node) {
    return table.keys_of(node.id) != nullptr;
  };
  if (std::ranges::all_of(view_->nodes(), has_reported)) {
    for (Revocation& each : std::exchange(table.pending, {})) table.revoke(std::move(each));
  }
  edit().keys_ = std::make_shared<const KeyTable>(std::move(table));
  return done();
}

}  // namespace multiraft::registry

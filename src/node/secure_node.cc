#include "node/secure_node.h"

#include <utility>

namespace multiraft::node {
namespace {

security::RegistryTrust trust_in(const registry::RegistryView& view) {
  security::RegistryTrust trust;
  for (const registry::Revocation& each : view.keys()->revoked) {
    trust.revoked.push_back(each.fingerprint);
  }
  for (const auto& [port, group] : *view.stores()) {
    trust.client_cas.emplace_back(group, view.store(group)->settings.client_ca);
  }
  return trust;
}

}  // namespace

void connect_security(security::NodeSecurity& node_security, NodeOptions& options) {
  if (node_security.mode() == security::Mode::kOff) return;
  options.gossip.current_keys = [&node_security] { return node_security.gossip_keys(); };
  options.gossip.has_former_nodes = node_security.mode() == security::Mode::kPermissive;
  cluster::SecurityHooks hooks;
  hooks.on_records = [&node_security](const registry::RegistryView& view, Task enforced) {
    node_security.follow_registry(trust_in(view), std::move(enforced));
  };
  hooks.on_revoked_keys = [&node_security](std::vector<std::string> keys, Task enforced) {
    node_security.add_revoked_keys(std::move(keys), std::move(enforced));
  };
  hooks.on_behind = [&node_security](bool is_behind) { node_security.set_behind(is_behind); };
  hooks.on_watched_until = [&node_security](env::MonotonicTime time) {
    node_security.set_watched_until(time);
  };
  hooks.certificate_key = [&node_security] { return node_security.certificate_key(); };
  options.cluster.security = std::move(hooks);
}

}  // namespace multiraft::node

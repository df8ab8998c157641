#include "server/store_ports.h"

#include <algorithm>
#include <utility>

#include "http/uri.h"

namespace multiraft::server {
namespace {

std::vector<etcd::PortSettings> port_settings(const registry::RegistryView& view) {
  std::vector<etcd::PortSettings> ports;
  for (const auto& [port, group] : *view.stores()) {
    const registry::StoreRecord& store = *view.store(group);
    if (store.restoring) continue;
    ports.push_back({group, static_cast<uint16_t>(port), store.settings.client_ca,
                     store.settings.requests_per_s});
  }
  return ports;
}

/// A member that is not confirmed yet may have no state, and could only refuse the connection.
std::vector<std::string> relay_hosts(node::Node& node, NodeId self, GroupId group) {
  const auto view = node.controller().view();
  const registry::GroupRecord* record = view->group(group);
  std::vector<std::string> hosts;
  if (record == nullptr) return hosts;
  host::NodeHost& host = node.host();
  for (const bool confirmed : {true, false}) {
    for (const registry::MemberRecord& member : record->members) {
      const registry::NodeRecord* other = view->node(member.replica.node());
      if (other == nullptr || other->id == self || other->etcd_host.empty()) continue;
      if (member.confirmed != confirmed || member.differs) continue;
      if (!host.is_silent(host.worker_of(group), other->id)) hosts.push_back(other->etcd_host);
    }
    if (!hosts.empty()) break;
  }
  return hosts;
}

}  // namespace

void StorePorts::connect(etcd::StoresOptions& stores) {
  stores.on_service = [this](GroupId group, grpc::Service* service) {
    if (ports_) ports_->set_service(group, service);
  };
  stores.on_registry = [this](const std::shared_ptr<const registry::RegistryView>& view) {
    if (ports_) ports_->set_stores(port_settings(*view));
  };
}

void StorePorts::open(env::Environment& env, node::Node& node, NodeId self,
                      etcd::PortOptions options) {
  options.executor_of = [&node](GroupId group) -> env::Executor& {
    return node.host().executor(node.host().worker_of(group));
  };
  options.relay_hosts = [&node, self](GroupId group) { return relay_hosts(node, self, group); };
  options.is_host_of_node = [&node](std::string_view name) {
    const auto view = node.controller().view();
    return std::ranges::any_of(view->nodes(), [name](const registry::NodeRecord& each) {
      return http::equals_ignoring_case(each.etcd_host, name);
    });
  };
  ports_ = etcd::Ports::create(env, std::move(options));
}

void StorePorts::stop() {
  if (ports_) ports_->stop();
}

std::vector<std::string> StorePorts::problems() const {
  return ports_ ? ports_->problems() : std::vector<std::string>();
}

std::string StorePorts::metrics() const { return ports_ ? ports_->metrics() : std::string(); }

}  // namespace multiraft::server

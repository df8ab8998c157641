#include "server/store_ports.h"

#include <algorithm>
#include <utility>

#include "cluster/replication/replication_view.h"
#include "http/uri.h"
#include "nodes/port_problems.h"
#include "registry/replica_trust.h"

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
/// One that is leaving would soon close it, and one that is behind would let its calls time out.
std::vector<std::string> relay_hosts(node::Node& node, NodeId self, GroupId group) {
  const auto view = node.controller().view();
  const registry::GroupRecord* record = view->group(group);
  std::vector<std::string> hosts;
  if (record == nullptr) return hosts;
  host::NodeHost& host = node.host();
  const bool is_leaving = std::ranges::any_of(record->members, [self](const auto& member) {
    return member.leaving && member.replica.node() == self;
  });
  const auto rank_of = [](const registry::MemberRecord& member) {
    return !member.confirmed ? 2 : member.leaving ? 1 : 0;
  };
  // If a confirmed member stays, a leaving one hands over its clients before the new members have
  // their state. So it must keep them if that member is down or has no port.
  const bool hands_over_early = is_leaving && std::ranges::count(record->members, 0, rank_of) > 0;
  std::vector<std::string> weak_hosts;
  const std::vector<nodes::Copy> copies =
      cluster::ReplicationView(*view, node.reports(), [](NodeId) { return false; })
          .of(*record)
          .copies;
  const auto is_weak = [&copies](NodeId id) {
    using nodes::CopyState;
    const auto copy = std::ranges::find(copies, id, &nodes::Copy::node);
    return copy != copies.end() &&
           (copy->state == CopyState::kBehind || copy->state == CopyState::kNeedsSnapshot ||
            copy->state == CopyState::kImpaired);
  };
  for (const int rank : {0, 1, 2}) {
    for (const registry::MemberRecord& member : record->members) {
      const registry::NodeRecord* other = view->node(member.replica.node());
      if (other == nullptr || other->id == self || other->etcd_host.empty()) continue;
      if (rank_of(member) != rank || (is_leaving && member.leaving)) continue;
      if (registry::trust_in(*view, group, other->id) == registry::ReplicaTrust::kWrong) continue;
      if (host.is_silent(host.worker_of(group), other->id)) continue;
      (is_weak(other->id) ? weak_hosts : hosts).push_back(other->etcd_host);
    }
    if (hosts.empty()) hosts = std::exchange(weak_hosts, {});
    if (!hosts.empty() || hands_over_early) break;
  }
  return hosts;
}

std::string describe_refusals(const std::vector<GroupId>& stores) {
  constexpr size_t kNamedMax = 8;
  std::string text(nodes::kRefusedConnectionsPrefix);
  for (size_t i = 0; i < std::min(stores.size(), kNamedMax); ++i) {
    text.append(i == 0 ? "" : ", ").append(to_string(stores[i]));
  }
  if (stores.size() > kNamedMax)
    text += " and " + std::to_string(stores.size() - kNamedMax) + " more";
  return text;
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
  options.time_limit_ns = [&node](int64_t nearby_ns, int round_trips) {
    return node.host().time_limit_ns(nearby_ns, round_trips);
  };
  options.is_host_of_node = [&node](std::string_view name) {
    const auto view = node.controller().view();
    return std::ranges::any_of(view->nodes(), [name](const registry::NodeRecord& each) {
      return http::equals_ignoring_case(each.etcd_host, name);
    });
  };
  ports_ = etcd::Ports::create(env, std::move(options));
}

void StorePorts::drain() {
  if (ports_) ports_->drain();
}

void StorePorts::stop() {
  if (ports_) ports_->stop();
}

std::vector<std::string> StorePorts::problems() const {
  if (!ports_) return {};
  std::vector<std::string> problems = ports_->problems();
  const std::vector<GroupId> refusing = ports_->refusing();
  // It comes first, because a report carries only the first few problems.
  if (!refusing.empty()) problems.insert(problems.begin(), describe_refusals(refusing));
  return problems;
}

uint64_t StorePorts::insecure_calls() const { return ports_ ? ports_->insecure_calls() : 0; }

uint64_t StorePorts::memory_bytes() const { return ports_ ? ports_->memory_bytes() : 0; }

std::string StorePorts::metrics() const { return ports_ ? ports_->metrics() : std::string(); }

}  // namespace multiraft::server

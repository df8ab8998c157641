#include "cluster/common/address_publisher.h"

#include <utility>

#include "base/coverage.h"
#include "env/peer.h"

namespace multiraft::cluster {
namespace {

/// A removed node may still ask what happened to it.
constexpr int64_t kForgetAfterNs = 60 * env::kSecond;

}  // namespace

void AddressPublisher::learn(const std::vector<state_dir::NodeAddress>& nodes) {
  for (const state_dir::NodeAddress& node : nodes) set(node.node, node.raft_address, node.uuid);
}

void AddressPublisher::heard(NodeId node, const std::string& address) {
  const auto known = known_.find(node);
  if (known == known_.end() || known->second == address) return;
  MR_COVERAGE("meta: a node says that it has moved");
  context_.log(raft::LogLevel::kInfo, "node " + to_string(node) + " is now at " + address +
                                          ", no longer at " + known->second);
  set(node, address, {});
  state_dir::KnownNodes book = files_.addresses();
  for (state_dir::NodeAddress& saved : book.nodes) {
    if (saved.node == node) saved.raft_address = address;
  }
  files_.save_addresses(std::move(book));
}

void AddressPublisher::set(NodeId node, const std::string& address, const StateDirId& uuid) {
  if (node == context_.self) return;
  Details& details = details_[node];
  std::string& known = known_[node];
  const bool moved = known != address;
  const bool replaced = !uuid.empty() && uuid != details.uuid;
  if (!moved && !replaced) return;
  if (moved) details.earlier = std::exchange(known, address);
  if (replaced) details.uuid = uuid;
  announce(node);
}

std::vector<env::Address> AddressPublisher::addresses_of(NodeId node) const {
  std::vector<env::Address> addresses;
  const auto known = known_.find(node);
  if (known == known_.end()) return addresses;
  for (const std::string& text : {known->second, details_.at(node).earlier}) {
    if (auto address = env::Address::parse(text)) addresses.push_back(*address);
  }
  return addresses;
}

void AddressPublisher::announce(NodeId node) {
  if (const auto latest = env::Address::parse(known_[node]); !latest) {
    context_.log(raft::LogLevel::kError,
                 "node " + to_string(node) + ": " + latest.status().message());
  }
  const StateDirId& uuid = details_[node].uuid;
  const transport::NodeLocation location{addresses_of(node), {uuid.high, uuid.low}};
  if (!location.addresses.empty()) context_.host.transport().set_node(node, location);
}

void AddressPublisher::ask_at(NodeId node, std::vector<env::Address> addresses,
                              const SharedBytes& query, int64_t timeout_ns, Answer done) const {
  if (addresses.empty()) {
    return context_.after(0, [done = std::move(done)]() mutable {
      done(Status(StatusCode::kUnavailable, "the node's address is not known"));
    });
  }
  const transport::Callee callee(addresses.front(), node);
  addresses.erase(addresses.begin());
  context_.call(callee, wire::RequestKind::kAdmin, query, timeout_ns,
                [this, node, rest = std::move(addresses), query, timeout_ns,
                 done = std::move(done)](const Result<wire::Response>& answer) mutable {
                  if (answer || rest.empty() || env::is_revoked_by_peer(answer.status())) {
                    return done(answer);
                  }
                  ask_at(node, std::move(rest), query, timeout_ns, std::move(done));
                });
}

std::vector<NodeId> AddressPublisher::other_ids() const {
  std::vector<NodeId> nodes;
  for (const auto& [node, address] : known_) nodes.push_back(node);
  return nodes;
}

std::vector<state_dir::NodeAddress> AddressPublisher::all() const {
  std::vector<state_dir::NodeAddress> nodes;
  for (const auto& [node, address] : known_) {
    nodes.push_back({node, address, details_.at(node).uuid});
  }
  return nodes;
}

void AddressPublisher::update(const registry::RegistryView& view) {
  // A restart replays older registries; saved addresses may be the only way to other nodes.
  if (view.empty() || view.version() < files_.addresses().version) return;
  state_dir::KnownNodes book;
  book.version = view.version();
  for (const registry::NodeRecord& node : view.nodes()) {
    if (node.id == context_.self) continue;
    // The registered address may be older than the one that the node itself has announced, perhaps
    // before the last restart. Both are tried.
    Details& details = details_[node.id];
    const bool first = details.registered.empty();
    const bool news =
        !known_.contains(node.id) || (!first && details.registered != node.raft_address);
    details.registered = node.raft_address;
    set(node.id, news ? node.raft_address : known_[node.id], node.uuid);
    if (first && details.earlier.empty() && known_[node.id] != node.raft_address) {
      details.earlier = node.raft_address;
      announce(node.id);
    }
    book.nodes.push_back({node.id, known_[node.id], node.uuid});
  }
  for (const NodeId node : other_ids()) {
    if (view.node(node)) continue;
    known_.erase(node);
    details_.erase(node);
    context_.after(kForgetAfterNs, [this, node] {
      if (!known_.contains(node)) context_.host.transport().forget(node);
    });
  }
  files_.save_addresses(std::move(book));
}

}  // namespace multiraft::cluster

#include "backup/node_clients.h"

#include <algorithm>

#include "backup/answers.h"
#include "backup/workers.h"
#include "client/api/cluster.h"

namespace multiraft::backup {
namespace {

constexpr int64_t kAvoidanceNs = 30 * env::kSecond;
/// Each has a thread and a connection.
constexpr size_t kIdleClientsMax = kParallelMax;

}  // namespace

NodeClients::NodeClients(const Clients& clients, client::Client& client) : clients_(clients) {
  // Without the list the endpoints still serve everything.
  const Result<std::map<NodeId, std::string>> listed = ask_live_addresses(client);
  if (!listed) return;
  live_nodes_ = std::max<size_t>(listed->size(), 1);
  bool is_endpoint_listed = false;
  for (const auto& [node, text] : *listed) {
    const Result<env::Address> address = env::Address::parse(text);
    if (!address || address->host.empty()) continue;
    addresses_[node] = *address;
    is_endpoint_listed |= std::ranges::count(clients.endpoints(), *address) > 0;
  }
  if (!is_endpoint_listed) addresses_.clear();
}

bool NodeClients::reaches(NodeId node) {
  if (!addresses_.contains(node)) return false;
  const MutexLock lock(mutex_);
  const auto avoided = avoided_until_.find(node);
  return avoided == avoided_until_.end() || clients_.environment().clock().now() >= avoided->second;
}

Result<std::unique_ptr<client::Client>> NodeClients::take(NodeId& node) {
  if (!reaches(node)) node = NodeId();
  std::vector<env::Address> endpoints = clients_.endpoints();
  {
    const MutexLock lock(mutex_);
    for (size_t i = idle_.size(); i-- > 0;) {
      if (idle_[i].first != node) continue;
      std::unique_ptr<client::Client> client = std::move(idle_[i].second);
      idle_.erase(idle_.begin() + static_cast<std::ptrdiff_t>(i));
      return client;
    }
    const auto first = static_cast<std::ptrdiff_t>(turn_++ % endpoints.size());
    std::rotate(endpoints.begin(), endpoints.begin() + first, endpoints.end());
  }
  if (node) {
    std::erase(endpoints, addresses_.at(node));
    endpoints.insert(endpoints.begin(), addresses_.at(node));
  }
  const bool has_choice = endpoints.size() > 1;
  std::unique_ptr<client::Client> client = clients_.make_for(std::move(endpoints));
  if (!has_choice) return client;
  // Only a small read quickly passes over a node that hangs. The client then stays with the next.
  const Result<client::Response> alive = client->call(client_api::get_livez().request);
  if (!alive) return alive.status();
  if (node && alive->endpoint != addresses_.at(node).to_string()) {
    const MutexLock lock(mutex_);
    avoided_until_[std::exchange(node, {})] = clients_.environment().clock().now() + kAvoidanceNs;
  }
  return client;
}

Result<client::Response> NodeClients::call(NodeId node, client::Request request,
                                           client::BodySink sink) {
  if (is_cancelled_) return Status(StatusCode::kCancelled, "another request has failed");
  Result<std::unique_ptr<client::Client>> client = take(node);
  if (!client) return client.status();
  Result<client::Response> response = (*client)->call(std::move(request), std::move(sink));
  // A client that has turned to another node would stay there.
  if (node && (!response || response->endpoint != addresses_.at(node).to_string())) return response;
  std::unique_ptr<client::Client> surplus;  // It is destroyed without the mutex.
  const MutexLock lock(mutex_);
  idle_.emplace_back(node, std::move(*client));
  if (idle_.size() > kIdleClientsMax) {
    surplus = std::move(idle_.front().second);
    idle_.erase(idle_.begin());
  }
  return response;
}

}  // namespace multiraft::backup

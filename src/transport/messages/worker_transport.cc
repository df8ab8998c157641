#include "transport/messages/worker_transport.h"

#include <algorithm>
#include <utility>

#include "base/assert.h"
#include "base/coverage.h"

namespace multiraft::transport {

WorkerTransportImpl::WorkerTransportImpl(std::shared_ptr<Context> context, uint32_t worker,
                                         AnswerCall answer_call)
    : context_(std::move(context)),
      worker_(worker),
      answer_call_(std::move(answer_call)),
      random_(context_->env.random_u64()),
      budgets_(std::make_shared<SendBudgets>(context_->options.send_queue_bytes_max)) {}

template <class Record>
bool WorkerTransportImpl::queue(NodeId to, const Record& record) {
  const auto found = outbound_.find(to.value);
  if (found == outbound_.end() || !found->second->queue(record)) return false;
  flush_later(found->second);
  return true;
}

void WorkerTransportImpl::flush_later(const std::shared_ptr<OutboundConnection>& peer) {
  // A turn sends many messages to few nodes, so search from the end.
  if (std::find(to_flush_.rbegin(), to_flush_.rend(), peer) == to_flush_.rend()) {
    to_flush_.push_back(peer);
  }
}

bool WorkerTransportImpl::send(NodeId to, const wire::GroupMessage& message) {
  return !context_->silent() && queue(to, message);
}

Status WorkerTransportImpl::send(NodeId to, wire::Request request) {
  MR_ASSERT_MSG((request.id & kCallIdBit) == 0, "the answer would be taken for a caller's");
  const auto found = outbound_.find(to.value);
  if (found == outbound_.end()) {
    return {StatusCode::kUnavailable, "the address of node " + to_string(to) + " is not known"};
  }
  MR_RETURN_IF_ERROR(found->second->send(std::move(request)));
  flush_later(found->second);
  return Status::ok();
}

bool WorkerTransportImpl::take_back(NodeId to, uint64_t request_id) {
  const auto found = outbound_.find(to.value);
  return found != outbound_.end() && found->second->take_back(request_id);
}

bool WorkerTransportImpl::send(const Process& to, wire::Response response) {
  response.asker = to.incarnation;
  if ((response.id & kCallIdBit) != 0) return answer_call_(to.node, std::move(response));
  const auto found = outbound_.find(to.node.value);
  if (found == outbound_.end() || !found->second->send(std::move(response))) return false;
  flush_later(found->second);
  return true;
}

void WorkerTransportImpl::connect(NodeId to) {
  const auto found = outbound_.find(to.value);
  if (found != outbound_.end() && !context_->silent()) found->second->connect_if_idle();
}

bool WorkerTransportImpl::is_ready(NodeId to) const {
  const auto found = outbound_.find(to.value);
  return found != outbound_.end() && found->second->is_ready();
}

bool WorkerTransportImpl::is_congested(NodeId to) const {
  const auto found = outbound_.find(to.value);
  return found != outbound_.end() && found->second->is_congested();
}

std::vector<NodeId> WorkerTransportImpl::known_nodes() const {
  std::vector<NodeId> nodes;
  nodes.reserve(outbound_.size());
  for (const auto& [node, peer] : outbound_) nodes.emplace_back(node);
  std::sort(nodes.begin(), nodes.end());
  return nodes;
}

void WorkerTransportImpl::send_to_all(const wire::Pulse& pulse) {
  if (context_->silent()) return;
  for (const NodeId node : known_nodes()) {
    // An earlier release refuses a pulse with the number of threads.
    (void)queue(node,
                outbound_.at(node.value)->knows_shared_logs() ? pulse : wire::Pulse{pulse.epoch});
  }
}

void WorkerTransportImpl::flush() {
  for (const auto& peer : to_flush_) peer->flush();
  to_flush_.clear();
}

void WorkerTransportImpl::set_addresses(NodeId node, const std::vector<env::Address>& addresses) {
  if (closed_) return;
  const auto [entry, is_new] = outbound_.try_emplace(node.value);
  if (is_new) {
    entry->second = std::make_shared<OutboundConnection>(context_, worker_, node, addresses,
                                                         budgets_, random_.next());
  }
  const std::shared_ptr<OutboundConnection> peer = entry->second;
  if (!is_new) return peer->set_addresses(addresses);
  // Nodes without any messages for each other must still notice failures and exchange what they
  // know. One connection per pair of nodes is enough for that.
  if (worker_ == 0 && !context_->options.identity.state.empty()) peer->stay_in_contact();
}

void WorkerTransportImpl::forget(NodeId node) {
  std::erase_if(inbound_, [&](const auto& entry) {
    if (entry.first.first != node) return false;
    entry.second->close();
    return true;
  });

  const auto found = outbound_.find(node.value);
  if (found == outbound_.end()) return;
  const std::shared_ptr<OutboundConnection> peer = std::move(found->second);
  outbound_.erase(found);
  std::erase(to_flush_, peer);
  peer->forget();
}

void WorkerTransportImpl::node_is_alive(NodeId node, uint64_t incarnation) {
  const auto found = outbound_.find(node.value);
  if (found == outbound_.end()) return;
  const std::shared_ptr<OutboundConnection> peer = found->second;
  peer->node_is_alive(incarnation);
}

void WorkerTransportImpl::adopt(const wire::Hello& hello, std::unique_ptr<env::Stream> stream) {
  if (closed_) return;
  const Sender sender{hello.node, hello.worker};
  auto connection = std::make_shared<InboundConnection>(
      context_, worker_, hello, std::move(stream), [this, sender](InboundConnection& gone) {
        const auto found = inbound_.find(sender);
        if (found != inbound_.end() && found->second.get() == &gone) inbound_.erase(found);
      });
  std::shared_ptr<InboundConnection>& place = inbound_[sender];
  if (place) {
    // The other side has given up the old connection; what it still carries is older than this.
    MR_COVERAGE("incoming connection replaced");
    place->close();
  }
  place = connection;
  connection->start();
}

void WorkerTransportImpl::close() {
  closed_ = true;
  to_flush_.clear();
  for (const NodeId node : known_nodes()) outbound_.at(node.value)->close();
  outbound_.clear();
  for (const auto& [sender, connection] : std::exchange(inbound_, {})) connection->close();
}

}  // namespace multiraft::transport

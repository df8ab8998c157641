#include "node/gossip.h"

#include <algorithm>
#include <utility>

#include "registry/types.h"

namespace multiraft::node {
namespace {

using nodes::LeaderHint;
using nodes::gossip::Agent;

constexpr int64_t kFactsNs = 5 * env::kSecond;
constexpr int64_t kExchangeTimeoutNs = 5 * env::kSecond;

/// Serial numbers are never reused, so a later group with the same number has a higher generation.
uint32_t generation_of(const registry::GroupRecord& group) {
  uint32_t lowest = UINT32_MAX;
  for (const ReplicaId founder : group.founders) lowest = std::min(lowest, founder.serial());
  return group.founders.empty() ? 0 : lowest;
}

std::string host_of(const std::string& address) {
  const auto parsed = env::Address::parse(address);
  return parsed ? parsed->host : std::string();
}

}  // namespace

Gossip::Gossip(GossipOptions options, GossipIdentity identity, env::Environment& env,
               const registry::RegistryEngine& registry, Log log)
    : options_(std::move(options)),
      identity_(std::move(identity)),
      env_(env),
      registry_(registry),
      log_(std::move(log)),
      started_unix_s_(static_cast<uint64_t>(env.clock().wall_ns() / env::kSecond)),
      registry_lost_ns_(env.clock().now().ns),
      view_(std::make_shared<const registry::RegistryView>()) {}

Gossip::~Gossip() { stop(); }

void Gossip::start(host::NodeHost& host, ClusterId cluster) {
  if (!options_.enabled || !cluster) return;
  {
    MutexLock lock(mutex_);
    if (agent_ || stopped_) return;
    host_ = &host;
    nodes::gossip::AgentOptions agent;
    agent.swim = options_.swim;
    agent.cluster = cluster;
    agent.self = identity_.node;
    agent.home = nodes::gossip::home_of(identity_.state);
    agent.boot = identity_.boot;
    agent.listen = options_.listen
                       ? *options_.listen
                       : env::Address{identity_.raft_listen.host, host.transport().port()};
    agent.host = agent.listen.host.empty() || !options_.listen ? host_of(identity_.raft_address)
                                                               : agent.listen.host;
    agent.keys = options_.keys;
    agent.current_keys = options_.current_keys;
    agent.has_former_nodes = options_.has_former_nodes;
    agent.log = log_;
    agent.ask = [&host](NodeId node, SharedBytes payload, env::Executor& executor,
                        Callback<void(Result<CallPayload>)> done) {
      host.ask(node, wire::RequestKind::kAdmin, std::move(payload), kExchangeTimeoutNs, executor,
               std::move(done));
    };
    agent_ = std::make_shared<Agent>(std::move(agent), env_, host.transport().nodes(), facts());
    agent_->executor().post([this] { refresh_facts(); });
  }
  on_registry_changed();
}

/// The agent is not destroyed: the host still delivers answers on the agent's executor.
void Gossip::stop() {
  {
    MutexLock lock(mutex_);
    stopped_ = true;
  }
  if (Agent* running = agent()) running->stop();
}

Agent* Gossip::agent() const {
  MutexLock lock(mutex_);
  return agent_.get();
}

// -- Events of the node.

void Gossip::on_leadership(GroupId group, const raft::SoftState& state, Term term) {
  if (group == registry::kRegistryGroup) {
    const bool has_leader = state.leader != raft::kNoReplica;
    if (has_leader) {
      registry_lost_ns_.store(INT64_MAX);
    } else if (registry_lost_ns_.load() == INT64_MAX) {
      registry_lost_ns_.store(env_.clock().now().ns);
    }
  }
  if (state.role != raft::Role::kLeader) return;
  {
    MutexLock lock(mutex_);
    if (stopped_ || !options_.enabled) return;
    won_.emplace_back(group, term);
  }
  on_registry_changed();
}

void Gossip::on_registry_changed() {
  MutexLock lock(mutex_);
  if (!agent_ || std::exchange(posted_, true)) return;
  agent_->executor().post([this] { follow_registry(); });
}

void Gossip::on_node_down(NodeId node) {
  if (Agent* running = agent()) running->doubt(node);
}

void Gossip::on_request(SharedBytes payload, Callback<void(StatusCode, CallPayload)> respond) {
  if (Agent* running = agent()) return running->on_exchange(std::move(payload), std::move(respond));
  respond(StatusCode::kUnavailable, SharedBytes::copy_of("this node takes no part in gossip"));
}

void Gossip::set_draining() {
  draining_.store(true);
  if (Agent* running = agent()) running->set_facts(facts());
}

std::optional<nodes::gossip::AgentStats> Gossip::stats() const {
  if (const Agent* running = agent()) return running->stats();
  return std::nullopt;
}

int64_t Gossip::registry_silence_ns() const {
  const int64_t lost_ns = registry_lost_ns_.load();
  return lost_ns == INT64_MAX ? 0 : env_.clock().now().ns - lost_ns;
}

// -- On the agent's thread.

void Gossip::follow_registry() {
  std::vector<std::pair<GroupId, Term>> won;
  {
    MutexLock lock(mutex_);
    posted_ = false;
    won.swap(won_);
  }
  const std::shared_ptr<const registry::RegistryView> view = registry_.view();
  std::vector<LeaderHint> hints;
  if (view != view_) {
    registry::RegistryView::for_each_change(*view_, *view, [&](GroupId id) {
      const registry::GroupRecord* former = view_->group(id);
      if (former && !view->group(id)) hints.push_back({id, generation_of(*former), {}, {}});
    });
    if (!view->empty() && view->nodes() != view_->nodes()) {
      std::vector<nodes::gossip::ListedNode> listed;
      for (const registry::NodeRecord& node : view->nodes()) {
        listed.push_back(
            {node.id, nodes::gossip::home_of(node.uuid), node.raft_address, node.api_address});
      }
      agent()->set_nodes(std::move(listed));
    }
    view_ = view;
  }
  for (const auto& [group, term] : won) {
    if (const registry::GroupRecord* record = view->group(group)) {
      hints.push_back({group, generation_of(*record), term, identity_.node});
    } else {
      // The registry's copy here is outdated; its next change will contain the group.
      MutexLock lock(mutex_);
      won_.emplace_back(group, term);
    }
  }
  if (!hints.empty()) agent()->announce(std::move(hints));
}

void Gossip::refresh_facts() {
  agent()->set_facts(facts());
  agent()->executor().run_at(env_.clock().now() + kFactsNs, [this] { refresh_facts(); });
}

nodes::NodeFacts Gossip::facts() const {
  nodes::NodeFacts facts;
  facts.raft_address = identity_.raft_address;
  facts.api_address = identity_.api_address;
  facts.boot = identity_.boot;
  facts.started_unix_s = started_unix_s_;
  facts.disk_free_bytes = host_->disk().free_bytes();
  facts.draining = draining_.load();
  if (options_.facts) options_.facts(facts);
  return facts;
}

}  // namespace multiraft::node

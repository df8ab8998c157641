#pragma once
// Connects a node with gossip: tells the agent what this node knows (members of the cluster, groups
// it leads, its disk), and sends exchanges over the transport.

#include <atomic>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "base/call_payload.h"
#include "base/mutex.h"
#include "env/env.h"
#include "host/node_host.h"
#include "nodes/gossip/agent.h"
#include "registry/machine.h"

namespace multiraft::node {

struct GossipOptions {
  bool enabled = true;
  /// The address for datagrams. nullopt: the same host and port number as the Raft port.
  std::optional<env::Address> listen;
  // -- These three as in nodes::gossip::AgentOptions.
  std::vector<nodes::gossip::Key> keys;
  std::function<std::vector<nodes::gossip::Key>()> current_keys;
  bool has_former_nodes = false;

  nodes::gossip::SwimOptions swim;
  /// Adds what the program knows about itself: version, labels, load. Called every few seconds on
  /// the gossip thread. May be null.
  std::function<void(nodes::NodeFacts&)> facts;
};

/// Facts that do not change while the process is running.
struct GossipIdentity {
  NodeId node;
  StateDirId state;
  uint64_t boot = 0;
  std::string raft_address;
  std::string api_address;
  env::Address raft_listen;
};

/// Any thread may call this; nothing blocks unless noted otherwise. Before start() facts are only
/// stored.
class Gossip {
 public:
  using Log = std::function<void(bool is_warning, const std::string&)>;

  /// `registry` must outlive this object.
  Gossip(GossipOptions options, GossipIdentity identity, env::Environment& env,
         const registry::RegistryEngine& registry, Log log);
  ~Gossip();

  /// Call this when the cluster is known; later calls have no effect. `host` must outlive stop().
  void start(host::NodeHost& host, ClusterId cluster);
  /// Announces the end of this node. Blocks; not on a worker. Destroy the host before this object.
  void stop();

  void on_leadership(GroupId group, const raft::SoftState& state, Term term);
  void on_registry_changed();
  void on_node_down(NodeId node);
  void on_request(SharedBytes payload, Callback<void(StatusCode, CallPayload)> respond);
  /// This node will soon stop, so others should not send clients here.
  void set_draining();
  std::optional<nodes::gossip::AgentStats> stats() const;
  /// How long this node has known no leader of group 0; 0: it knows one.
  int64_t registry_silence_ns() const;

 private:
  /// Null before start(); afterwards valid for as long as this object exists.
  nodes::gossip::Agent* agent() const;

  // -- On the agent's thread.
  void follow_registry();
  void refresh_facts();
  nodes::NodeFacts facts() const;

  const GossipOptions options_;
  const GossipIdentity identity_;
  env::Environment& env_;
  const registry::RegistryEngine& registry_;
  const Log log_;
  const uint64_t started_unix_s_;

  mutable Mutex mutex_;
  std::shared_ptr<nodes::gossip::Agent> agent_ MR_GUARDED_BY(mutex_);
  bool stopped_ MR_GUARDED_BY(mutex_) = false;
  bool posted_ MR_GUARDED_BY(mutex_) = false;
  /// New leaderships that were not announced yet, because the registry here lacks the group.
  std::vector<std::pair<GroupId, Term>> won_ MR_GUARDED_BY(mutex_);
  std::atomic<bool> draining_{false};
  /// Since when no leader of group 0 is known; the largest time: there is one.
  std::atomic<int64_t> registry_lost_ns_;

  // -- Used on the agent's thread only.
  host::NodeHost* host_ = nullptr;
  std::shared_ptr<const registry::RegistryView> view_;
};

}  // namespace multiraft::node

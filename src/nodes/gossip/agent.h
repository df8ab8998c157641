#pragma once
// Runs gossip in a node: connects the state machine Swim with a socket, a clock and a thread, and
// writes results to the table of nodes.
//
//   datagrams --> PacketCodec --> Swim --> NodeTable (members, leaders) --> routing, GET /v1/nodes
//   transport --> exchanges of all knowledge over TCP
//             --> recent contacts: such a member is alive even if datagrams are lost
//
// If the network carries no datagrams, a node takes part only by exchanges over TCP.

#include <array>
#include <atomic>
#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "base/call_payload.h"
#include "base/mutex.h"
#include "env/env.h"
#include "multiraft/bytes.h"
#include "multiraft/status.h"
#include "nodes/gossip/packet.h"
#include "nodes/gossip/swim.h"
#include "nodes/node_table.h"

namespace multiraft::nodes::gossip {

struct AgentOptions {
  SwimOptions swim;
  ClusterId cluster;
  NodeId self;
  uint64_t home = 0;  ///< home_of() its state directory.
  uint64_t boot = 0;  ///< How often that directory was started.
  env::Address listen;
  /// The host at which others reach this node. The port is that of `listen`.
  std::string host;
  std::vector<Key> keys;  ///< Empty: packets are not encrypted.
  /// If set, it replaces `keys`, and is asked twice per second on the agent's thread.
  std::function<std::vector<Key>()> current_keys;
  /// With `current_keys`: other nodes may still use `keys`, so each packet is sent in both forms,
  /// and both are accepted.
  bool has_former_nodes = false;
  /// Sends a payload to on_exchange() of another node, over the transport, and returns the answer.
  /// Called on the agent's thread, which also receives the answer.
  std::function<void(NodeId, SharedBytes, env::Executor&, Callback<void(Result<CallPayload>)>)> ask;
  /// Writes a line to the operator's log. Called on the agent's thread.
  std::function<void(bool is_warning, const std::string&)> log;
};

struct AgentStats {
  SwimStats swim;
  std::array<uint64_t, 6> members = {};  ///< By MemberState; includes this node.
  uint64_t packets_sent = 0, packets_received = 0, bytes_sent = 0, bytes_received = 0;
  std::array<uint64_t, kRefusals> refused = {};  ///< By Refusal.
  uint64_t exchanges = 0;                        ///< Successful ones, started by this node.
  uint64_t leader_hints = 0;
};

/// True if the payload of a request between nodes is meant for on_exchange(). Administrative
/// requests use the same channel; they begin with a smaller byte.
bool is_exchange(std::string_view payload);

/// A short number that represents a state directory in gossip.
uint64_t home_of(const StateDirId& state);

/// A node of the registry's list.
struct ListedNode {
  NodeId node;
  uint64_t home = 0;
  std::string raft_address;
  std::string api_address;
};

/// Any thread may call this, unless noted otherwise.
class Agent {
 public:
  /// Binds the port. If that fails a line is logged, and the node works without datagrams. `env`
  /// and `table` must outlive this object.
  Agent(AgentOptions options, env::Environment& env, NodeTable& table, NodeFacts facts);
  ~Agent();

  void set_facts(NodeFacts facts);
  /// Sets the list of all nodes. A node that was in the previous list but not in this one has left.
  void set_nodes(std::vector<ListedNode> nodes);
  void announce(std::vector<LeaderHint> hints);
  /// The transport has lost contact to the node.
  void doubt(NodeId node);
  /// Handles the exchange that another node has started.
  void on_exchange(SharedBytes payload, Callback<void(StatusCode, CallPayload)> respond);
  AgentStats stats() const;
  env::Executor& executor() { return *thread_; }

  /// Tells other nodes that this process ends, then stops. Not on the agent's thread.
  /// Idempotent.
  void stop();

 private:
  void open_socket();
  void send(const Swim::Outgoing& out);
  void post(Callback<void(Swim&, env::MonotonicTime)> act);
  void receive(const env::Address& from, std::string_view datagram);
  void tick();
  void look_at_contacts(env::MonotonicTime now);
  /// Sends messages, publishes changes and sets the timer.
  void settle();
  void publish(const Swim::Member& member, bool facts_changed);
  void report(const Swim::Event& event);
  void exchange(NodeId with);
  void exchanged(NodeId with, const Result<CallPayload>& answer);
  void watch_datagrams(env::MonotonicTime now);
  void count();

  const AgentOptions options_;
  env::Environment& env_;
  NodeTable& table_;
  const std::unique_ptr<env::Executor> thread_;

  // -- Used on the agent's thread only.
  PacketCodec codec_;
  std::unique_ptr<env::DatagramSocket> socket_;
  std::unique_ptr<Swim> swim_;
  NodeFacts facts_;
  std::vector<NodeId> listed_;  ///< From set_nodes(), sorted by id.
  env::TimerId timer_ = 0;
  env::MonotonicTime wakes_at_{INT64_MAX};
  env::MonotonicTime next_look_;
  env::MonotonicTime next_watch_;
  SwimStats watched_;
  bool warned_ = false;
  bool stopped_ = false;
  AgentStats counted_;

  mutable Mutex mutex_;
  AgentStats stats_ MR_GUARDED_BY(mutex_);
};

}  // namespace multiraft::nodes::gossip

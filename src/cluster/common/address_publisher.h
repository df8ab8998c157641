#pragma once
// The addresses of the other nodes. The address that this node learnt last may be out of date, so
// it keeps the one before as well. The transport and ask() try both.

#include <cstdint>
#include <map>
#include <string>
#include <vector>

#include "cluster/common/ask.h"
#include "cluster/common/node_context.h"
#include "cluster/common/node_files.h"

namespace multiraft::cluster {

/// Passes the addresses of nodes to the transport, and saves them for the next start.
class AddressPublisher {
 public:
  AddressPublisher(NodeContext& context, NodeFiles& files) : context_(context), files_(files) {}

  /// Adds what another node knows, according to its version of the registry. Never removes
  /// addresses.
  void learn(const std::vector<state_dir::NodeAddress>& nodes);
  void update(const registry::RegistryView& view);
  /// The node itself has just announced this address. It may differ from the registered one.
  void heard(NodeId node, const std::string& address);
  /// The most recent address of each node.
  const std::map<NodeId, std::string>& others() const { return known_; }
  /// Their ids, ascending.
  std::vector<NodeId> other_ids() const;
  /// For the answer to a MembersQuery.
  std::vector<state_dir::NodeAddress> all() const;
  /// The most recent one first. Empty if the node is not known.
  std::vector<env::Address> addresses_of(NodeId node) const;

  /// Asks the node on a connection of its own, which works even if the node refuses this one's
  /// messages. Tries its addresses in turn, each for `timeout_ns`, so the query must change
  /// nothing. `done` runs later, on the context's executor.
  template <class Query>
  void ask(NodeId node, const Query& query, int64_t timeout_ns,
           Callback<void(AnswerTo<Query>)> done) const {
    ask_at(node, addresses_of(node), encode(AdminRequest(query)), timeout_ns,
           [done = std::move(done)](const Result<wire::Response>& response) mutable {
             done(read_answer<Query>(response));
           });
  }
  /// The same with all of these nodes at once, as ask_all() does it.
  template <class Query>
  void ask_each(const std::vector<NodeId>& nodes, const Query& query, int64_t timeout_ns,
                Callback<void(const Answers<AnswerTo<Query>>&)> done) const {
    const auto ask_one = [&](NodeId node, auto to) { ask(node, query, timeout_ns, std::move(to)); };
    ask_all<AnswerTo<Query>>(nodes, ask_one, std::move(done));
  }

 private:
  using Answer = Callback<void(const Result<wire::Response>&)>;

  /// Additional facts about a node whose address is in known_.
  struct Details {
    StateDirId uuid;
    std::string registered;  ///< According to the registry.
    std::string earlier;     ///< The address before; is tried as well.
  };

  void set(NodeId node, const std::string& address, const StateDirId& uuid);
  void announce(NodeId node);
  void ask_at(NodeId node, std::vector<env::Address> addresses, const SharedBytes& query,
              int64_t timeout_ns, Answer done) const;

  NodeContext& context_;
  NodeFiles& files_;
  std::map<NodeId, std::string> known_;
  std::map<NodeId, Details> details_;
};

}  // namespace multiraft::cluster

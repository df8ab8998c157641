#pragma once
// The connections of one worker: to all nodes, and from the workers of all nodes.

#include <absl/container/flat_hash_map.h>

#include <map>
#include <memory>
#include <utility>
#include <vector>

#include "base/prng.h"
#include "transport/context.h"
#include "transport/messages/inbound_connection.h"
#include "transport/messages/outbound_connection.h"
#include "transport/transport.h"

namespace multiraft::transport {

/// Responses to requests that came by Transport::call() go back on the connection of the request.
/// Such requests get an id with this bit, which no other id has.
inline constexpr uint64_t kCallIdBit = uint64_t{1} << 63;

/// Used on the worker's thread only. Held by shared_ptr, because posted tasks refer to it.
class WorkerTransportImpl final : public WorkerTransport,
                                  public std::enable_shared_from_this<WorkerTransportImpl> {
 public:
  /// Passes on responses to calls. Returns false if nobody waits for the response any more.
  using AnswerCall = Callback<bool(NodeId to, wire::Response response)>;

  WorkerTransportImpl(std::shared_ptr<Context> context, uint32_t worker, AnswerCall answer_call);

  // -- WorkerTransport
  bool send(NodeId to, const wire::GroupMessage& message) override;
  Status send(NodeId to, wire::Request request) override;
  bool take_back(NodeId to, uint64_t request_id) override;
  bool send(const Process& to, wire::Response response) override;
  void connect(NodeId to) override;
  bool is_ready(NodeId to) const override;
  bool is_congested(NodeId to) const override;
  void send_to_all(const wire::Pulse& pulse) override;
  void flush() override;

  void set_addresses(NodeId node, const std::vector<env::Address>& addresses);
  void forget(NodeId node);
  void node_is_alive(NodeId node, uint64_t incarnation);
  /// Takes over a connection after its handshake.
  void adopt(const wire::Hello& hello, std::unique_ptr<env::Stream> stream);
  bool knows(NodeId node) const { return outbound_.contains(node.value); }
  void close();

 private:
  using Sender = std::pair<NodeId, uint16_t>;  ///< A node and one of its workers.

  template <class Record>
  bool queue(NodeId to, const Record& record);
  /// The nodes in `outbound_`. Sorted, so that a simulation is repeatable.
  std::vector<NodeId> known_nodes() const;
  void flush_later(const std::shared_ptr<OutboundConnection>& peer);

  const std::shared_ptr<Context> context_;
  const uint32_t worker_;
  AnswerCall answer_call_;
  Prng random_;
  const std::shared_ptr<SendBudgets> budgets_;
  absl::flat_hash_map<uint64_t, std::shared_ptr<OutboundConnection>> outbound_;
  std::vector<std::shared_ptr<OutboundConnection>> to_flush_;
  /// Ordered, so that a simulation is repeatable: other nodes see in which order these close.
  std::map<Sender, std::shared_ptr<InboundConnection>> inbound_;
  bool closed_ = false;
};

}  // namespace multiraft::transport

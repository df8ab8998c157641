#pragma once
// Chooses the connections for a worker's messages. Workers that share a thread use those of one of
// them, the carrier, so that their round sends one frame to each node.

#include <absl/container/flat_hash_map.h>

#include <cstdint>

#include "env/clock.h"
#include "env/executor.h"
#include "host/replica/request_table.h"
#include "nodes/liveness/pulse_watch.h"
#include "transport/transport.h"

namespace multiraft::host {

struct SharedParts;

/// On the worker's executor, between its start() and the end of the transport. The methods are
/// those of transport::WorkerTransport. Messages may overtake each other when the carrier changes.
class Links {
 public:
  Links(uint32_t worker, env::Executor& executor, SharedParts& node, const nodes::PulseWatch& peers)
      : worker_(worker), executor_(executor), node_(node), peers_(peers) {}

  bool send(NodeId to, const wire::GroupMessage& message);
  bool send(const transport::Process& to, wire::Response response);
  Result<RequestTable::Route> send(NodeId to, wire::Request request);
  bool take_back(NodeId to, uint64_t request_id);
  void flush();

  /// This worker's own connection to the node has broken. Returns the route that ends with that.
  RequestTable::Route note_break(NodeId node) { return {worker_, breaks_[node.value]++}; }
  /// Bit i is set if worker i has ever used the connections of this one.
  uint64_t passengers() const { return passengers_; }

 private:
  transport::WorkerTransport& transport();
  Links& links_of(uint32_t worker);
  Links& carrier(NodeId to);
  /// Returns use(links), which runs on the executor of the Links that it gets.
  template <class Use>
  auto via_carrier(NodeId to, Use use);

  const uint32_t worker_;
  env::Executor& executor_;
  SharedParts& node_;
  const nodes::PulseWatch& peers_;
  uint64_t carriers_to_flush_ = 0;  ///< A bit for each worker.
  /// The worker uses its own connections until then, because one was not enough for all.
  env::MonotonicTime alone_until_;

  // -- Passengers use these during their visits.
  absl::flat_hash_map<uint64_t, uint64_t> breaks_;  ///< By node.
  uint64_t passengers_ = 0;
};

}  // namespace multiraft::host

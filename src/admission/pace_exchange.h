#pragma once
// Divides the rate that this node's engine sustains among the flows of all nodes, and receives the
// rates of the other nodes. No message is sent while all engines keep up.

#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <set>
#include <string_view>
#include <utility>
#include <vector>

#include "admission/write_pacer.h"
#include "base/call_payload.h"
#include "base/counter.h"
#include "base/lifetime.h"
#include "base/limits.h"
#include "base/task.h"
#include "env/executor.h"
#include "multiraft/bytes.h"
#include "multiraft/status.h"

namespace multiraft::admission {

/// One per node. It works on one executor, which must have stopped before it is destroyed.
class PaceExchange {
 public:
  static constexpr int64_t kRoundNs = 100 * env::kMillisecond;
  /// However slow a disk is, it cannot slow a flow down further. Beyond this, leaders refuse.
  static constexpr uint64_t kFlowBytesPerSecondMin = 256 * limits::kKiB;

  struct Limit {
    uint64_t bytes_per_second = 0;  ///< For all flows of all nodes together.
    bool spares_small_writes = false;
  };
  /// All are called on the executor.
  struct Hooks {
    /// Called once per round. nullopt: writes need not slow down for this node.
    std::function<std::optional<Limit>()> measure;
    /// The other nodes that understand notices, ascending.
    std::function<std::vector<NodeId>()> peers;
    /// Sends a request. It must call back later, on the executor, even if there is no response.
    std::function<void(NodeId, SharedBytes, Callback<void(Result<CallPayload>)>)> ask;
  };

  PaceExchange(NodeId self, WritePacer& pacer, env::Executor& executor, const env::Clock& clock,
               Hooks hooks)
      : self_(self), pacer_(pacer), executor_(executor), clock_(clock), hooks_(std::move(hooks)) {}

  // -- On the executor.
  void start() { round(); }
  void stop() { lifetime_.end(); }

  // -- Any thread.
  /// Handles the notice of another node, and returns the response.
  Result<CallPayload> serve(NodeId from, std::string_view request);
  /// The last Limit::bytes_per_second, or 0 if there is none.
  uint64_t limit() const { return limit_.value(); }

 private:
  void round();
  void announce(const PaceNotice& notice);

  const NodeId self_;
  WritePacer& pacer_;
  env::Executor& executor_;
  const env::Clock& clock_;
  const Hooks hooks_;
  Counter limit_;
  std::map<NodeId, uint64_t> busy_flows_;  ///< From the last response of each node.
  double flows_ = 1;                       ///< A moving average of their sum.
  std::set<NodeId> asked_;                 ///< They have not responded yet.
  Lifetime lifetime_;
};

}  // namespace multiraft::admission

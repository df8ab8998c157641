#pragma once
// Keeps the pause at a split short. The upper half of a range accepts no writes until the split is
// durable on a majority, and that flush of the engine also writes everything else that is only in
// memory. So the leader asks the members to flush beforehand, while the range still accepts writes.
// This is only a hint: a split is correct without it.

#include <functional>
#include <utility>
#include <vector>

#include "base/task.h"
#include "cluster/common/node_context.h"

namespace multiraft::cluster {

/// On the controller's executor.
class FlushHints {
 public:
  /// `flush_engine`: see ControllerOptions.
  FlushHints(NodeContext& context, std::function<void(Task)> flush_engine)
      : context_(context), flush_engine_(std::move(flush_engine)) {}

  /// Asks all members to flush, this node included. Calls `done` when this node and a majority of
  /// the voters have done so, when all have answered or failed, or after an election timeout.
  void send(const raft::ConfState& members, Task done);
  /// Flushes the engine of this node, then calls `done`. Hints that arrive during a flush share it:
  /// several at once could use up the engine's memtables and stall all writes.
  void flush(Task done);

 private:
  NodeContext& context_;
  const std::function<void(Task)> flush_engine_;
  std::vector<Task> waiting_;  ///< For the flush that is running.
};

}  // namespace multiraft::cluster

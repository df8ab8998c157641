#pragma once
// Which membership was in force at which index, from the start of the log up to the applied index.
// A snapshot needs the configuration at its own index; the core only knows the newest one.

#include <utility>
#include <vector>

#include "multiraft/status.h"
#include "multiraft/types.h"
#include "raft/conf_change.h"
#include "raft/types.h"

namespace multiraft::host {

/// The configurations of one replica. Used on its worker's thread. Not durable: rebuilt from the
/// log at a restart.
class ConfHistory {
 public:
  /// Forgets everything except that `state` holds at `index`.
  void reset(LogIndex index, raft::ConfState state);
  /// The entry at `index` contains this change. The result depends only on the configuration before
  /// it, not on anything newer that the core may know. On error the change was not allowed at that
  /// point and has no effect.
  Status apply(LogIndex index, const raft::ConfChange& change);
  /// Requires that `index` is not before the first known one.
  const raft::ConfState& at(LogIndex index) const;
  const raft::ConfState& latest() const { return steps_.back().second; }
  /// Nobody will ask for indexes before `index` again.
  void forget_before(LogIndex index);

 private:
  /// Pairs (index, configuration from there on), ascending.
  std::vector<std::pair<LogIndex, raft::ConfState>> steps_;
};

}  // namespace multiraft::host

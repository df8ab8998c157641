#pragma once
// Writes the state of a replica to the SetAsideStore before a recovery, or an operator's choice
// among replicas that differ, discards it.

#include <cstdint>
#include <deque>
#include <memory>

#include "base/checked_state.h"
#include "cluster/common/node_context.h"
#include "cluster/recovery/set_aside_store.h"

namespace multiraft::cluster {

/// Used on the controller's executor. It writes one copy at a time, on the host's pool.
class CopySaver {
 public:
  /// `has_keyspace` says that all state machines are those of src/kv.
  CopySaver(NodeContext& context, SetAsideStore& store, bool has_keyspace)
      : context_(context), store_(store), has_keyspace_(has_keyspace) {}

  /// Stops the replica at once, applies its whole log and saves the result. It retries after any
  /// failure. `saved` is called when the replica may be destroyed.
  void save_replica(GroupId group, ReplicaId replica, Task saved, uint32_t failures = 0);
  /// Saves the state of a range that continues to run. It tries once, and logs a failure.
  void save_remnant(GroupId range, ReplicaId replica, Callback<void(Status)> done);

 private:
  enum class Step : uint8_t { kIdle, kSavingFirst };
  struct Request {
    GroupId group;
    ReplicaId replica;
    bool is_remnant = false;
    Callback<void(Status)> done;
  };
  /// Belongs to one thread at a time: first the group's worker, then the pool.
  struct Job;

  void enqueue(Request request);
  void start_next();
  void end_first(const Result<bool>& is_saved);
  static void take_snapshot(std::unique_ptr<Job> job, const host::ReadPermit& permit);
  static void write_later(std::unique_ptr<Job> job);

  NodeContext& context_;
  SetAsideStore& store_;
  const bool has_keyspace_;
  std::deque<Request> queue_;  ///< At most two per replica.
  CheckedState<Step> step_{Step::kIdle};
};

}  // namespace multiraft::cluster

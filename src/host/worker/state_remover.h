#pragma once
// Deletes the states of destroyed replicas from their engines, on threads that may block.

#include <map>
#include <vector>

#include "base/mutex.h"
#include "base/task.h"
#include "env/blocking_pool.h"
#include "multiraft/state_machine.h"
#include "multiraft/status.h"
#include "multiraft/types.h"

namespace multiraft::host {

/// One for all workers of a node. Removals that arrive while another is running are passed to their
/// engine in one call, which costs as many syncs as a single removal. Thread-safe.
class StateRemover {
 public:
  explicit StateRemover(env::BlockingPool& pool) : pool_(pool) {}

  /// Deletes what the engine has of a group; no state is no error. `done` comes on a thread of the
  /// pool, or never if the pool was stopped. After an error the state may still exist.
  void remove(StateMachineEngine& engine, GroupId group, Callback<void(Status)> done);
  /// The same before a group is created, when there is hardly any state. Runs on its own: does not
  /// wait for other groups or fail because of them.
  void clear(StateMachineEngine& engine, GroupId group, Callback<void(Status)> done);

 private:
  struct Removal {
    GroupId group;
    Callback<void(Status)> done;
  };
  struct Queue {
    std::vector<Removal> waiting;
    bool running = false;
  };
  void run(StateMachineEngine& engine);
  void post(StateMachineEngine& engine);

  env::BlockingPool& pool_;
  Mutex mutex_;
  /// One queue per engine, so that an engine that hangs delays only its own removals.
  std::map<StateMachineEngine*, Queue> queues_ MR_GUARDED_BY(mutex_);
};

}  // namespace multiraft::host

#pragma once
// The commands that a store's leader proposes without a client request: settings, lease expiry,
// sweeps and compactions by age. The timer belongs to the executor and not to the Raft group, so an
// idle store can hibernate.

#include <cstdint>
#include <list>

#include "base/lifetime.h"
#include "etcd/mvcc/types.h"
#include "etcd/store/context.h"
#include "etcd/store/lease_table.h"
#include "etcd/store/proposals.h"
#include "etcd/store/timer.h"
#include "registry/store.h"

namespace multiraft::etcd {

/// This replica's current view of its store. Store updates it, and everything else only reads it.
struct StoreStatus {
  registry::StoreRecord record;
  uint64_t floor = 0;  ///< See registry::GroupRecord::floor.
  mvcc::Meta meta;
  LeaseTable leases;
  bool is_loaded = false;  ///< `meta` and `leases` have been read from the state.
  bool leads = false;
  bool is_stalled = false;  ///< The replica can apply no commands, and so no renewals of leases.
  bool awaits_version = false;  ///< The node serves no calls yet, and so no renewals either.
  bool is_tied = false;  ///< No replica is known to be right, so calls and renewals are refused.

  /// False while the state is empty, or was restored or taken over and has not jumped yet.
  bool is_current() const {
    return is_loaded && meta.settings.id == record.id && meta.settings.epoch >= record.epoch;
  }
};

class LeaderTasks {
 public:
  LeaderTasks(Context& context, GroupId group, Proposals& proposals, const StoreStatus& status);

  /// To be called after every change of the status. Cheap if there is nothing to do.
  void look();
  void close() {
    timer_.stop();
    lifetime_.end();
  }

 private:
  /// Each task has at most one command in flight, and pauses after a command that had no effect.
  struct TaskState {
    bool is_running = false;
    env::MonotonicTime not_before{INT64_MIN};
  };
  /// The store had this revision at this time, or before.
  struct Sample {
    env::MonotonicTime at;
    int64_t revision;
  };

  bool may_begin(const TaskState& task, env::MonotonicTime due);
  void propose(TaskState& task, Proposals::Encode encode);
  void configure();
  void expire();
  void await_renewals(env::MonotonicTime due);
  void take_sample();
  void compact();

  Context& context_;
  const GroupId group_;
  Proposals& proposals_;
  const StoreStatus& status_;
  TaskState configuring_, expiring_, sweeping_, compacting_;
  /// Leases with a later deadline first wait for renewals that have already been sent.
  env::MonotonicTime expires_through_{INT64_MIN};
  int repeated_waits_left_ = 0;
  std::list<Sample> samples_;
  Timer timer_;
  Lifetime lifetime_;
};

}  // namespace multiraft::etcd

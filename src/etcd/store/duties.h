#pragma once
// What the leader of a store proposes without being asked: its settings, the ends of leases, sweeps
// and compactions by age. It holds no timer on the group, so an idle store hibernates.

#include <cstdint>
#include <list>

#include "etcd/store/context.h"
#include "etcd/store/lease_table.h"
#include "etcd/store/proposals.h"
#include "etcd/store/timer.h"
#include "mvcc/types.h"
#include "registry/store.h"

namespace multiraft::etcd {

/// What a store knows now.
struct Standing {
  registry::StoreRecord record;
  mvcc::Meta meta;
  LeaseTable leases;
  bool is_loaded = false;  ///< `meta` and `leases` have been read from the state.
  bool leads = false;

  /// False while the state is empty, or was restored or taken over and has not jumped yet.
  bool is_current() const {
    return is_loaded && meta.settings.id == record.id && meta.settings.epoch >= record.epoch;
  }
};

class Duties {
 public:
  Duties(Context& context, Proposals& proposals, const Standing& standing);

  /// To be called after every change of the standing. Cheap if there is nothing to do.
  void look();
  void close() { timer_.stop(); }

 private:
  /// One command of its kind at a time, and a pause after one that has had no effect.
  struct Duty {
    bool is_running = false;
    env::MonotonicTime not_before{INT64_MIN};
  };
  /// The store had this revision at this time, or before.
  struct Sample {
    env::MonotonicTime at;
    int64_t revision;
  };

  bool may_begin(const Duty& duty, env::MonotonicTime due);
  void propose(Duty& duty, Proposals::Encode encode);
  void configure();
  void expire();
  void take_sample();
  void compact();

  Context& context_;
  Proposals& proposals_;
  const Standing& standing_;
  Duty configuring_, expiring_, sweeping_, compacting_;
  std::list<Sample> samples_;
  Timer timer_;
};

}  // namespace multiraft::etcd

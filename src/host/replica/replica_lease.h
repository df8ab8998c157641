#pragma once
// The lease of a leader: the time during which it may serve reads without asking other members.

#include "host/replica/replica_context.h"
#include "raft/lease.h"
#include "raft/raft.h"

namespace multiraft::host {

/// The decisive moment of a read by lease is when the core calls holds(), on the worker's thread.
/// At that moment no other leader can exist, so the core's commit index is the newest, and any
/// state that has applied that much is up to date. A later delay, like a pause of the process,
/// makes the answer late but not wrong: the read then overlaps with writes that happened
/// meanwhile.
class ReplicaLease final : public raft::LeaseJudge {
 public:
  ReplicaLease(const ReplicaContext& services, int64_t lease_ns)
      : services_(services), times_(lease_ns) {}

  /// Call this each time before messages are taken out of the core.
  void about_to_send(const raft::Raft& core) {
    if (const uint64_t round = core.heartbeat_round(); round != 0)
      times_.sent(core.term(), round, services_.now_since_boot().ns);
  }
  void drop() { times_.drop(); }

  bool holds(Term term, uint64_t round) override {
    return times_.holds(term, round, services_.now_since_boot().ns);
  }

 private:
  const ReplicaContext& services_;
  raft::LeaseTimes times_;
};

}  // namespace multiraft::host

// Replaces a replica by another one of the same group that continues with its state: the group has
// lost its majority for good and goes on with what this node has (replica_retire.cc).
//
//   retire -> its whole log is applied -> announce -> state moves ahead, durably -> new log
//
// After a crash before the last step the old replica is still there, and the controller tries
// again.

#include <algorithm>
#include <utility>

#include "base/assert.h"
#include "base/coverage.h"
#include "host/worker/worker.h"

namespace multiraft::host {
namespace {

/// More entries than the lost members can have appended beyond this log. Revisions are derived from
/// indexes: a client that saw a revision of a lost write never meets it again on another value.
constexpr uint64_t kIndexesSkipped = uint64_t{1} << 32;
/// Interval between two checks whether the state is durable, and checks per requested flush.
constexpr int64_t kTakeoverLookNs = 2 * env::kMillisecond;
constexpr int kLooksPerFlush = 25;

}  // namespace

void Worker::take_over(GroupId group, ReplicaId from, ReplicaId to, Callback<void(Status)> done) {
  if (closed()) return done(Status(StatusCode::kUnavailable, "this node stops"));
  Replica* const former = replicas_.find(group);
  if (former && former->replica() == to) return done(Status::ok());
  if (!former || former->replica() != from) {
    return done(Status(StatusCode::kNotFound, "this node has no such replica"));
  }
  if (starting_.takeovers.contains(group)) {
    return done(Status(StatusCode::kConflict, "the replica is already being replaced"));
  }
  starting_.takeovers[group] = {from, to, std::move(done), {}, 0};
  await_retired(group);
}

void Worker::retire(GroupId group, ReplicaId id, Callback<void(ReadPermit)> done) {
  ReadPermit permit;
  Replica* const replica = closed() ? nullptr : find(group, id);
  if (closed() || node_.nursery.awaits(group)) {
    permit.status = {StatusCode::kUnavailable, "the node is stopping, or a split is in progress"};
  } else if (!replica || replica->unfilled()) {
    permit.status = {StatusCode::kNotFound, "this node has no state of the replica"};
  } else {
    // It has no successor, and no replica ever gets this serial number.
    permit.status = replica->retire(ReplicaId::make(id.node(), UINT32_MAX));
  }
  if (!permit.status) return done(std::move(permit));
  if (replica->retired()) {
    permit.state_machine = &replica->state_machine();
    permit.applied_index = replica->readable_index();
    return done(std::move(permit));
  }
  replica->retry_reads();
  executor_.run_at(now() + options().heartbeat_ns / 2,
                   [this, watch = lifetime_.watch(), group, id, done = std::move(done)]() mutable {
                     if (!watch.ended()) retire(group, id, std::move(done));
                   });
}

void Worker::await_retired(GroupId group) {
  Takeover& takeover = starting_.takeovers.at(group);
  Replica* const former = find(group, takeover.from);
  MR_ASSERT_MSG(former != nullptr, "a replica was removed while it was being replaced");
  // A replica that fails to install a snapshot starts over. It then has to retire again, and has no
  // state if that was its first snapshot.
  Status retiring =
      former->unfilled()
          ? Status(StatusCode::kNotFound,
                   "the replica that was chosen for the recovery has no state. Wait until the "
                   "other groups have copies on other nodes, then stop this node and repeat "
                   "`unsafe recover` with it among the lost nodes")
          : former->retire(takeover.to);
  if (!retiring) return starting_.takeovers.extract(group).mapped().done(std::move(retiring));
  former->retry_reads();
  if (!former->retired()) {
    return after(options().heartbeat_ns / 10, group, &Worker::await_retired);
  }
  takeover.log_start.index = former->core().last_index() + kIndexesSkipped;
  if (const auto& index_min = options().takeover_index_min; index_min && group != GroupId{}) {
    takeover.log_start.index =
        std::max(takeover.log_start.index, index_min(former->state_machine()));
  }
  takeover.log_start.term = former->core().term();
  takeover.log_start.conf_state.voters = {takeover.to};
  // After a crash the state may be ahead of the log. The announcement tells the restart why.
  log_->announce_install(group, takeover.log_start, [this, watch = open_.watch(), group] {
    if (watch.ended()) return;
    const Takeover& announced = starting_.takeovers.at(group);
    find(group, announced.from)->skip_to(announced.log_start.index, announced.log_start.term);
    await_skipped(group);
  });
  schedule_.turn_soon();
}

void Worker::await_skipped(GroupId group) {
  Takeover& takeover = starting_.takeovers.at(group);
  Replica& former = *find(group, takeover.from);
  if (former.scheduling.waiting_to_apply || former.scheduling.applying) {
    return after(kTakeoverLookNs, group, &Worker::await_skipped);
  }
  StateMachine& state = former.state_machine();
  MR_ASSERT(state.applied_index() == takeover.log_start.index);
  if (state.in_memory()) return save_taken_over(group);
  if (state.durable_index() >= takeover.log_start.index) return begin_successor(group);
  if (takeover.looks++ % kLooksPerFlush == 0) options().engine(group).request_flush();
  after(kTakeoverLookNs, group, &Worker::await_skipped);
}

void Worker::save_taken_over(GroupId group) {
  const Takeover& takeover = starting_.takeovers.at(group);
  save_first_state(group, takeover.to, takeover.log_start,
                   find(group, takeover.from)->state_machine(), &Worker::begin_successor,
                   &Worker::save_taken_over);
}

void Worker::begin_successor(GroupId group) {
  MR_COVERAGE("replica replaced by one that continues with its state");
  Takeover takeover = std::move(starting_.takeovers.extract(group).mapped());
  std::unique_ptr<StateMachine> state = Replica::take_state(remove(group));
  const LogIndex saved = state->in_memory() ? takeover.log_start.index : LogIndex{};
  log::GroupLog* const log = log_->replace_group(group, takeover.to, takeover.log_start);
  auto successor = Replica::start(*this, *log, std::move(state), saved);
  if (!successor) return fatal(successor.status());
  add(std::move(*successor));
  (void)node_.nursery.occupy(group, takeover.to, /*empty=*/false);
  auto replaced = [this, group, from = takeover.from, done = std::move(takeover.done)]() mutable {
    node_.snapshots->forget(group, from);
    done(Status::ok());
  };
  when_durable(group, if_alive(open_, std::move(replaced)));
  schedule_.turn_soon();
}

}  // namespace multiraft::host

// Creates and destroys replicas. Both involve the log and the engine, and the engine works on the
// pool. Until it has finished, the group's number must not be used (former_states.h).

#include <utility>

#include "base/assert.h"
#include "base/coverage.h"
#include "host/succession.h"
#include "host/worker/worker.h"

namespace multiraft::host {

void Worker::add(std::unique_ptr<Replica> replica) {
  replica->lane = &lane_of(replica->id());
  replicas_.add(std::move(replica));
}

std::unique_ptr<Replica> Worker::remove(GroupId group) {
  std::unique_ptr<Replica> replica = replicas_.remove(group, now());
  campaigns_.ended(group);
  schedule_.forget(*replica);
  replica->lane->forget(*replica);
  return replica;
}

Status Worker::open_group(GroupId group) {
  auto state_machine = options().engine(group).open(group);
  if (!state_machine) return state_machine.status();
  log::GroupLog& group_log = *log_->group(group);
  LogIndex saved;
  if ((*state_machine)->in_memory()) {
    // A split that fills an empty replica saves the state before it starts the log. After a crash
    // in between the replica is still empty, until the parent repeats the split or a snapshot
    // arrives.
    const auto announced = group_log.announced_install();
    const bool is_empty =
        !group_log.last_index() && !(announced && announced->index == kOffspringIndex);
    MR_RETURN_IF_ERROR(node_.snapshots->load_state(group, group_log.replica(), **state_machine,
                                                   is_empty ? kOffspringIndex : LogIndex()));
    saved = (*state_machine)->applied_index();
  }
  auto replica = Replica::start(*this, group_log, std::move(*state_machine), saved);
  if (!replica) return replica.status();
  add(std::move(*replica));
  return Status::ok();
}

Status Worker::check_create(GroupId group) {
  if (closed()) return {StatusCode::kCancelled, "this node is shutting down"};
  if (disk_.stalled()) return {StatusCode::kUnavailable, disk_stall_message()};
  if (const EngineLane& lane = lane_of(group); lane.refusing()) {
    return {StatusCode::kUnavailable, engine_stall_text(lane)};
  }
  if (replicas_.find(group)) {
    return {StatusCode::kAlreadyExists, "the node already hosts this group"};
  }
  return former_states_.check_create(group);
}

void Worker::create_replica(GroupId group, ReplicaId id, const raft::Snapshot& log_start,
                            Callback<void(Status)> done) {
  if (const Status status = check_create(group); !status) return done(status);
  // Reserve the group, so that no split creates a replica whose state clear() would delete.
  if (!node_.nursery.occupy(group, id, /*empty=*/false)) {
    MR_COVERAGE("creation of a replica that a split is making");
    return done(Status(StatusCode::kUnavailable, "a split is about to create the replica"));
  }
  // A crash between the two removals of an earlier replica may have left its state.
  former_states_.clear(
      group, [this, group, id, log_start, done = std::move(done)](Status made) mutable {
        if (made) made = check_create(group);
        if (made) made = make_replica(group, id, log_start);
        if (!made) {
          if (!former_states_.has(group)) node_.nursery.release(group);
          return done(made);
        }
        (void)node_.nursery.occupy(group, id, /*empty=*/log_start.index == LogIndex{});
        when_durable(group, [done = std::move(done)]() mutable { done(Status::ok()); });
        schedule_.turn_soon();
      });
}

Status Worker::make_replica(GroupId group, ReplicaId id, const raft::Snapshot& log_start) {
  auto created = log_->create_group(group, id, log_start);
  if (!created) return created.status();
  if (const Status opened = open_group(group); !opened) {
    MR_COVERAGE("creation of a replica undone");
    former_states_.hold(group);
    release_when_dropped(group);
    remove_from_log(group, id);
    return opened;
  }
  if (!log_start.conf_state.voters.empty()) {
    // A founder of the group. One of the founders campaigns at once, so that they do not compete.
    // It is another one for each group, which spreads the leaders.
    const bool first = succession_rank(group, log_start.conf_state.voters, id) == 0;
    const int64_t heartbeat_ns = options().heartbeat_ns;
    const auto spread_ns =
        static_cast<int64_t>(random_.below(static_cast<uint64_t>(2 * heartbeat_ns)));
    replicas_.find(group)->campaign_later(first ? 0 : heartbeat_ns + spread_ns);
    // The first founder may have asked for votes before this replica existed.
    deliver_early(group);
  }
  return Status::ok();
}

void Worker::destroy_replica(GroupId group, ReplicaId id, Callback<void(Status)> done) {
  if (closed()) return done(Status(StatusCode::kUnavailable, "this node is shutting down"));
  if (former_states_.has(group)) {
    // The replica is being created or destroyed, or a crash left its state behind. In each case
    // wait until that has ended.
    return former_states_.wait(group,
                               [this, group, id, done = std::move(done)](const Status&) mutable {
                                 destroy_replica(group, id, std::move(done));
                               });
  }
  if (node_.nursery.awaits(group)) return destroy_later(group, id, std::move(done));
  Replica* const doomed = find(group, id);
  if (!doomed) return done(Status::ok());
  if (doomed->dividing() || !node_.nursery.occupy(group, id, /*empty=*/false)) {
    return destroy_later(group, id, std::move(done));
  }
  doomed->fail_all(Status(StatusCode::kNotFound, "the replica was removed from this node"));
  remove(group);
  release_when_dropped(group);
  former_states_.wait(group, std::move(done));
  remove_from_log(group, id);
}

// A split that is not finished yet would be lost, or would come back.
void Worker::destroy_later(GroupId group, ReplicaId id, Callback<void(Status)> done) {
  MR_COVERAGE("destruction waits for a split");
  executor_.run_at(now() + options().heartbeat_ns / 10,
                   [this, watch = lifetime_.watch(), group, id, done = std::move(done)]() mutable {
                     if (!watch.ended()) destroy_replica(group, id, std::move(done));
                   });
}

void Worker::release_when_dropped(GroupId group) {
  former_states_.wait(group, [this, group](const Status& dropped) {
    if (dropped) node_.nursery.release(group);
  });
}

// First the log, durably: at the next start a state without a log is deleted, but a log without its
// state would be an error.
void Worker::remove_from_log(GroupId group, ReplicaId id) {
  auto drop_state = [this, group, id] {
    node_.snapshots->forget(group, id);
    former_states_.drop(group);
  };
  const Status removed = log_->remove_group(group, if_alive(open_, drop_state));
  MR_ASSERT_MSG(removed.is_ok(), "a replica without a log");
  schedule_.turn_soon();
}

void Worker::drop_leftovers(const std::vector<GroupId>& groups) {
  if (closed()) return;
  if (!node_.logs.had_groups(index_)) {
    MR_COVERAGE("states beside an empty log are kept");
    warn("the log was empty at the start, but there is data of " + std::to_string(groups.size()) +
         " groups. They are kept until these groups are created here again");
    return;
  }
  for (const GroupId group : groups) {
    if (replicas_.find(group) || former_states_.has(group)) continue;
    if (!node_.nursery.occupy(group, {}, /*empty=*/false)) continue;
    MR_COVERAGE("state of a removed replica found at start");
    warn("group " + to_string(group) +
         ": data of a removed replica is left over from the last run and is being deleted");
    release_when_dropped(group);
    former_states_.drop(group);
  }
}

}  // namespace multiraft::host

// Starts replicas that splits have created: their state is in the engine, their log is new (see
// replica_split.cc, nursery.h).

#include <functional>
#include <utility>

#include "base/assert.h"
#include "base/coverage.h"
#include "base/small_limits.h"
#include "host/worker/worker.h"

namespace multiraft::host {
namespace {

/// For each group that is about to be born. Further requests are refused at once.
constexpr size_t kHeldRequestsMax = 1024;

raft::Snapshot log_start_of(const Offspring& offspring) {
  raft::Snapshot log_start{kOffspringIndex, kOffspringTerm, {}};
  log_start.conf_state.voters = offspring.voters;
  log_start.conf_state.learners = offspring.learners;
  return log_start;
}

/// True if the log contains no more than perhaps a vote.
bool is_empty(const log::GroupLog& log) {
  return log.log_start().index == LogIndex{} && log.last_index() == LogIndex{};
}

}  // namespace

// -- After a split.

void Worker::make_offspring(Replica& parent, const StateMachineEngine::Birth& birth, bool leads) {
  const GroupId child = birth.group.group;
  Task done = posted_here([this, group = parent.id(), id = parent.replica(), child] {
    if (Replica* const waiting = find(group, id)) waiting->birth_done(child);
  });
  Worker& owner = node_.owner_of(child);
  auto start = [&owner, child, birth, leads, done = std::move(done)]() mutable {
    owner.starting_.newborns[child] = {birth, leads, std::move(done), nullptr};
    owner.open_newborn(child);
  };
  owner.executor().post(if_alive(owner.open_, std::move(start)));
}

void Worker::after(int64_t delay_ns, GroupId group, Step step) {
  executor_.run_at(now() + delay_ns, if_alive(open_, std::bind_front(step, this, group)));
}

void Worker::when_durable(GroupId group, Task durable) {
  log::GroupAppend nothing;
  nothing.group = group;
  log_->stage(nothing, std::move(durable));
}

void Worker::open_newborn(GroupId group) {
  if (Replica* const empty = replicas_.find(group)) {
    // It was created to wait for a snapshot. Its vote must stay in the log.
    if (!empty->all_durable()) {
      return after(options().heartbeat_ns / 10, group, &Worker::open_newborn);
    }
    MR_COVERAGE("split fills a replica that was waiting for a snapshot");
    empty->fail_all(Status(StatusCode::kUnavailable, "the replica starts with its state"));
    remove(group);
  }
  auto state = options().engine(group).open(group);
  if (!state) return fatal(state.status());
  MR_ASSERT_MSG((*state)->applied_index() == kOffspringIndex, "a split has left no state");
  const bool in_memory = (*state)->in_memory();
  starting_.newborns[group].state = std::move(*state);
  if (in_memory) {
    save_newborn(group);
  } else {
    start_newborn(group);
  }
}

/// Until this has succeeded the parent is not saved, so that a restart repeats the split.
void Worker::save_newborn(GroupId group) {
  const Newborn& newborn = starting_.newborns[group];
  save_first_state(group, newborn.birth.replica, log_start_of(newborn.birth.group), *newborn.state,
                   &Worker::start_newborn, &Worker::save_newborn);
}

void Worker::start_newborn(GroupId group) {
  Newborn newborn = std::move(starting_.newborns.extract(group).mapped());
  if (const Status started = start_log(newborn.birth); !started) return fatal(started);
  const LogIndex saved = newborn.state->in_memory() ? kOffspringIndex : LogIndex{};
  auto replica = Replica::start(*this, *log_->group(group), std::move(newborn.state), saved);
  if (!replica) return fatal(replica.status());
  add(std::move(*replica));
  auto born = [this, id = newborn.birth.replica, group, leads = newborn.leads,
               done = std::move(newborn.done)]() mutable {
    options().engine(group).forget_birth(group);
    node_.nursery.born(group);
    listener().on_born(group, id);
    done();
    if (leads) lead_first(group, id);
  };
  when_durable(group, if_alive(open_, std::move(born)));
  schedule_.turn_soon();
  deliver_early(group);
  // The vote then shares its write with the start of the log.
  if (newborn.leads) replicas_.find(group)->campaign_first();
  release_held(group);
}

bool Worker::is_unborn(GroupId group) {
  return !closed() && !replicas_.find(group) && node_.nursery.awaits(group);
}

/// The other members wait for their flushes too, so a refused request would only travel between
/// them. But if the flush here takes long, another member may be able to serve it.
void Worker::hold_until_born(GroupId group, Task request) {
  std::vector<Task>& held = starting_.requests[group];
  if (held.size() == limit_of("requests for newborns", kHeldRequestsMax)) return request();
  if (held.empty()) after(options().heartbeat_ns, group, &Worker::release_held);
  held.push_back(std::move(request));
}

void Worker::release_held(GroupId group) {
  const auto held = starting_.requests.extract(group);
  if (!held) return;
  for (Task& request : held.mapped()) request();
}

/// The other members cannot answer before they have applied the split.
void Worker::lead_first(GroupId group, ReplicaId id) {
  Replica* const replica = find(group, id);
  if (!replica) return;
  for (const int64_t heartbeats : {0, 2, 4}) {
    replica->campaign_later(heartbeats * options().heartbeat_ns);
  }
}

Status Worker::start_log(const StateMachineEngine::Birth& birth) {
  const GroupId group = birth.group.group;
  if (!log_->group(group)) {
    return log_->create_group(group, birth.replica, log_start_of(birth.group)).status();
  }
  // Term and vote of the waiting replica are kept.
  log::GroupAppend start;
  start.group = group;
  start.snapshot = std::make_shared<const raft::Snapshot>(log_start_of(birth.group));
  log_->stage(start, nullptr);
  return Status::ok();
}

// -- After a crash.

Status Worker::recover_births() {
  for (StateMachineEngine* engine : options().engines) {
    const auto births = engine->births();
    if (!births) return births.status();
    for (const StateMachineEngine::Birth& birth : *births) {
      const GroupId group = birth.group.group;
      if (node_.worker_of(group) != index_) continue;
      const log::GroupLog* const log = log_->group(group);
      if (log && !(log->replica() == birth.replica && is_empty(*log))) {
        engine->forget_birth(group);
        continue;
      }
      // It was removed here; its state is deleted later.
      if (!log && options().was_destroyed && options().was_destroyed(birth.replica)) continue;
      MR_COVERAGE("log of a replica that a split had made is started after a crash");
      MR_RETURN_IF_ERROR(start_log(birth));
      when_durable(group, [engine, group] { engine->forget_birth(group); });
    }
  }
  return Status::ok();
}

}  // namespace multiraft::host

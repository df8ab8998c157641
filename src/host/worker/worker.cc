#include "host/worker/worker.h"

#include <algorithm>
#include <utility>

#include "base/limits.h"

namespace multiraft::host {
namespace {

/// With this many groups or more, they tick in slices.
constexpr size_t kGroupsToSpread = 64;

AdmissionLimits admission_limits(const HostOptions& options) {
  const uint64_t bytes = options.worker_buffer_bytes();
  AdmissionLimits limits;
  limits.write_bytes = limits.uncommitted_bytes = limits.inflight_bytes = bytes;
  limits.write_bytes_of_group = std::min(limits.write_bytes_of_group, bytes / 2);
  limits.uncommitted_bytes_of_group = std::min(limits.uncommitted_bytes_of_group, bytes / 2);
  return limits;
}

}  // namespace

Worker::Worker(uint32_t index, env::Executor& executor, SharedParts& node)
    : index_(index),
      executor_(executor),
      node_(node),
      random_(node.env.random_u64()),
      admission_(admission_limits(node.options)),
      lanes_(index, node.options, node.env.clock(), node.listener),
      disk_(node.options.identity.node,
            log_directory_of(node.options.state_dir, node.options.log_of(index)),
            node.options.election_ns, node.listener),
      log_trimmer_(node, index < node.options.logs),
      liveness_(static_cast<uint32_t>(node.options.election_ns / node.options.heartbeat_ns)),
      links_(index, executor, node, liveness_),
      former_states_(*node.remover, node.options, node.env, executor, node.listener,
                     [this](const Status& status) { fatal(status); }),
      campaigns_(3 * node.options.heartbeat_ns),
      schedule_(executor, node.env.clock(), {[this] { turn(); }, [this] { tick(); }}),
      starting_(node.options),
      mail_(node.options.workers),
      arrival_([this](const std::string& text) { warn(text); }),
      requests_(
          index, random_.next(),
          [this](GroupId group, PendingWrite write) {
            if (Replica* replica = replicas_.find(group)) {
              replica->write_again(std::move(write));
            } else {
              write.done(WriteResult::failure(
                  Status(StatusCode::kUnavailable, "the replica was removed from this node")));
            }
          },
          [this](GroupId group, const WriteResult& result) {
            if (Replica* replica = replicas_.find(group)) replica->applied_at_leader(result);
          }),
      core_log_(node.listener) {}

Worker::~Worker() { lifetime_.end(); }

// -- Start and end.

Status Worker::open() {
  log_ = &node_.logs.of(index_);
  log_->notify_when_read([this](GroupId group) {
    if (Replica* replica = replicas_.find(group)) replica->retry_reads();
  });
  MR_RETURN_IF_ERROR(recover_births());
  for (GroupId group : log_->groups()) {
    MR_RETURN_IF_ERROR(open_group(group));
    const Replica& replica = *replicas_.find(group);
    (void)node_.nursery.occupy(group, replica.replica(), replica.unfilled());
  }
  return Status::ok();
}

void Worker::start() {
  has_started_ = true;
  node_.pulses.worker_is_well(index_, now());
  punctual_since_ = now();
  schedule_.start(options().heartbeat_ns);
  for (Replica* replica : replicas_.in_order()) {
    replica->scheduling.is_dormant = true;
    wakes_.add(replica->id());
  }
  wake_queued_groups();
}

void Worker::close() {
  if (closed()) return;
  open_.end();
  schedule_.stop();
  log_trimmer_.stop();
  const Status stopping(StatusCode::kUnavailable, "this node is shutting down");
  former_states_.fail_all(stopping);
  for (Replica* replica : replicas_.in_order()) replica->fail_all(stopping);
  requests_.fail_all();
  if (log_) log_->close();
  replicas_.clear();
  starting_.newborns.clear();
  while (!starting_.requests.empty()) release_held(starting_.requests.begin()->first);
  for (auto& [group, takeover] : std::exchange(starting_.takeovers, {})) takeover.done(stopping);
  while (!answers_.empty()) run_answers();
}

std::vector<std::pair<GroupId, ReplicaId>> Worker::replicas() const {
  std::vector<std::pair<GroupId, ReplicaId>> out;
  for (const Replica* replica : replicas_.in_order()) {
    out.emplace_back(replica->id(), replica->replica());
  }
  return out;
}

void Worker::fatal(const Status& status) {
  if (failed_) return;
  failed_ = true;
  listener().on_fatal(status);
}

// -- Turns and ticks.

void Worker::turn() {
  if (closed() || has_failed()) return;
  const env::MonotonicTime began = now();
  ++counts_.sums.turns;
  if (disk_.stalled()) disk_.watch(*log_, began);  // A stall may be over before anybody is refused.
  step_replicas();
  executor_.after_neighbours([this, stepping_ns = now() - began] { finish_turn(stepping_ns); });
}

void Worker::finish_turn(int64_t stepping_ns) {
  if (closed() || has_failed()) return;
  const env::MonotonicTime began = now() + -stepping_ns;
  flush();
  const bool has_applied = apply_phase();
  if (!has_applied) {
    run_answers();
    return note_pause(began);
  }
  // Applying has produced the responses to forwarded writes.
  executor_.after_neighbours([this, turn_ns = now() - began] {
    if (closed()) return;
    const env::MonotonicTime resumed = now();
    links_.flush();
    run_answers();
    note_pause(resumed + -turn_ns);
  });
}

void Worker::step_replicas() {
  turn_budget_.begin_turn();
  schedule_.visit_active([this](Replica& replica) {
    ++counts_.sums.groups_visited;
    replica.begin_turn();
    replica.process_ready();
    if (!replica.scheduling.applying && replica.begin_apply()) replica.lane->add(replica);
  });
}

void Worker::flush() {
  log_->flush();
  links_.flush();
}

void Worker::note_pause(env::MonotonicTime since) {
  const env::MonotonicTime ended = now();
  counts_.pauses.note(ended - since, ended);
}

bool Worker::apply_phase() {
  if (!lanes_.has_work() && !lanes_.retry_at()) return false;
  const uint64_t applied_before = counts_.sums.entries_applied;
  counts_.apply_began = now();
  if (const Status status = lanes_.run(); !status) {
    fatal(status);
    return false;
  }
  if (counts_.sums.entries_applied != applied_before) {
    counts_.sums.apply_latency.record(now() - counts_.apply_began);
  }
  while (const EngineLane* lane = lanes_.take_resumed()) {
    // Notices the end of a stall before anybody is refused; held-back entries can then be applied.
    lanes_.watch();
    for (Replica* replica : replicas_.in_order()) {
      if (replica->lane == lane) activate(*replica);
    }
  }
  if (lanes_.has_work()) schedule_.turn_soon();
  if (const auto retry = lanes_.retry_at()) schedule_.turn_at(*retry);
  return true;
}

void Worker::answer(Answers::Write write) {
  answers_.add(std::move(write));
  run_answers_soon();
}

void Worker::answer(Answers::Read read) {
  answers_.add(std::move(read));
  run_answers_soon();
}

void Worker::run_answers_soon() {
  if (!closed()) return schedule_.turn_soon();
  // No more turns will run, but a late request still needs an answer.
  executor_.post(if_alive(lifetime_, [this] { run_answers(); }));
}

void Worker::run_answers() {
  answers_.run([this](Answers::Read& read) {
    Replica* const replica = find(read.group, read.replica);
    read.permit.state_machine = replica ? &replica->state_machine() : nullptr;
    if (!replica) {
      read.permit.status = Status(StatusCode::kNotFound, "the replica was removed from this node");
    } else {
      read.permit.applied_index = replica->readable_index();
    }
  });
  // Callbacks may have added answers, for example by a local read.
  if (!answers_.empty()) run_answers_soon();
}

void Worker::begin_interval() {
  disk_.watch(*log_, now());
  exchange_pulses();
  if (disk_.stalled() || lanes_.stalled_since() || disk_low() || is_falling_silent_) {
    // It is at their ticks that replicas hand over leadership and free disk space.
    for (Replica* replica : replicas_.in_order()) replicas_.resume_ticks(*replica);
  }
  slowdown_.begin_interval(replicas_.ticking());
  log_trimmer_.tick(replicas_, *log_, now());
  end_hopeless_requests();
}

void Worker::tick() {
  if (closed() || has_failed()) return;
  const int64_t heartbeat_ns = options().heartbeat_ns;
  note_pause(schedule_.tick_time());
  const int64_t late_ns = now() - schedule_.tick_time();
  if (late_ns > heartbeat_ns) {
    // The threads that use the disk are probably short of CPU time too.
    disk_.note_overload(now());
    lanes_.note_overload();
    punctual_since_ = now();
  }
  liveness_.set_behind(late_ns > heartbeat_ns / 4);
  if (liveness_.is_behind()) slowdown_.note_late_tick();
  if (replicas_.interval_begins()) begin_interval();
  if (late_ns > heartbeat_ns) {
    // This thread, or the whole machine, was paused. The clock of the leases should show that, but
    // a clock may have stopped as well, so leases are dropped here explicitly.
    paused_until_ = now() + heartbeat_ns;
    if (options().leases) {
      for (Replica* replica : replicas_.in_order()) replica->drop_lease();
    }
  }
  lanes_.watch();
  // All slices that are due tick now. With one slice per round of a busy event loop, a heartbeat
  // interval would outlast the election timeout. No replica ticks twice, because the messages that
  // have arrived meanwhile may still be unread.
  constexpr auto kSlices = static_cast<int64_t>(ReplicaTable::kTickSlices);
  const int64_t slice_ns = heartbeat_ns / kSlices;
  int64_t slices = std::min(1 + late_ns / slice_ns, kSlices);
  // A few groups tick all at once: waking up more often would cost more than spreading them saves.
  if (replicas_.interval_begins() && replicas_.ticking() < kGroupsToSpread) slices = kSlices;
  int64_t next_tick_ns = slice_ns * slices;
  for (int64_t i = 0; i < slices; ++i) {
    if (i > 0 && replicas_.interval_begins()) {
      begin_interval();
      // An interval must not count from before the last tick of the previous one. Otherwise a
      // replica could tick faster than its promise to the leader allows (raft/lease.h).
      next_tick_ns = late_ns + slice_ns * (slices - i);
    }
    replicas_.tick_next_slice(now(), slowdown_);
  }
  if (!wakes_.empty()) wake_queued_groups();
  if (!campaigns_.empty()) start_campaigns();
  // A late tick means that the worker has long tasks, and the turn would wait for more of them.
  if (late_ns > heartbeat_ns / 4 && !has_failed()) {
    step_replicas();
    flush();
  }
  schedule_.turn_soon();
  schedule_.tick_after(next_tick_ns);
}

// -- Work for replicas.

void Worker::run_later(GroupId group, ReplicaId id, int64_t delay_ns,
                       Callback<void(Replica&)> task) {
  auto run = [this, group, id, task = std::move(task)]() mutable {
    if (Replica* replica = find(group, id)) task(*replica);
  };
  executor_.run_at(now() + delay_ns, if_alive(open_, std::move(run)));
}

void Worker::run_blocking(Replica& replica, Task work, Callback<void(Replica&)> done) {
  Task ended = posted_here(
      [this, group = replica.id(), id = replica.replica(), done = std::move(done)]() mutable {
        Replica* const waiting = find(group, id);
        if (!waiting) return;
        waiting->lane->read_ended(*waiting);
        done(*waiting);
      });
  node_.pool->post(env::BlockingPool::Lane::kUrgent,
                   [progress = replica.lane->read_began(replica, node_.read_steps, now()),
                    work = std::move(work), ended = std::move(ended)]() mutable {
                     progress->run(work);
                     ended();
                   });
}

}  // namespace multiraft::host

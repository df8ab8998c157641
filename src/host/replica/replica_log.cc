// A replica's writes to its log: what the core appends, the messages that wait until that is
// durable, and cuts.

#include <utility>
#include <vector>

#include "base/coverage.h"
#include "host/replica/replica.h"

namespace multiraft::host {

void Replica::handle_append(raft::StorageAppend append) {
  if (install_.under_way()) {
    hold(std::move(append));
    return;
  }
  if (append.hard_state) appends_.set_hard_state(*append.hard_state);
  if (append.snapshot) {
    install(std::make_shared<raft::StorageAppend>(std::move(append)));
    return;
  }
  if (!append.must_sync) {
    // Only the commit index changed. The responses may still assert appends under way.
    release(appends_.hold_back(std::move(append.responses)));
    return;
  }
  std::vector<raft::Message> responses = std::move(append.responses);
  stage(append, std::move(responses));
  core_->recycle(std::move(append.entries));
}

void Replica::hold(raft::StorageAppend append) {
  if (append.hard_state) {
    const LogIndex commit = appends_.hard_state().commit;
    appends_.set_hard_state({append.hard_state->term, append.hard_state->vote, commit});
  }
  std::vector<raft::Message> votes = install_.hold(std::move(append), replica());
  // Not the commit index: on disk the log does not reach that far until it has the snapshot.
  if (const auto vote = appends_.take_unwritten_vote()) {
    MR_COVERAGE("term and vote made durable while a snapshot is installed");
    log::GroupAppend record;
    record.group = id();
    record.must_sync = true;
    record.hard_state = *vote;
    stage_record(record, std::move(votes));
  } else {
    release(appends_.hold_back(std::move(votes)));
  }
}

void Replica::release_held() {
  for (raft::StorageAppend& append : install_.take_held()) {
    // Term and vote may have changed since, also on disk. Only the commit index is taken from here.
    if (append.hard_state) {
      append.hard_state->term = appends_.hard_state().term;
      append.hard_state->vote = appends_.hard_state().vote;
    }
    append.must_sync = !append.entries.empty();
    handle_append(std::move(append));
  }
}

void Replica::stage(const raft::StorageAppend& append, std::vector<raft::Message> responses) {
  log::GroupAppend record;
  record.group = id();
  record.snapshot = append.snapshot;
  record.entries = append.entries;
  record.must_sync = append.must_sync || append.snapshot != nullptr;
  record.hard_state = appends_.take_unwritten();
  stage_record(record, std::move(responses));
}

void Replica::stage_record(const log::GroupAppend& record, std::vector<raft::Message> responses) {
  // The replica may have been destroyed when the write completes, so the callback looks it up.
  services_.log().stage(
      record, [&services = services_, group = id(), replica = replica(), number = appends_.staged(),
               responses = std::move(responses)]() mutable {
        if (Replica* self = services.find(group, replica))
          self->on_durable(number, std::move(responses));
      });
}

void Replica::on_durable(uint64_t append, std::vector<raft::Message> responses) {
  std::vector<raft::Message> behind = appends_.durable(append);
  release(std::move(responses));
  release(std::move(behind));
}

void Replica::release(std::vector<raft::Message> responses) {
  if (responses.empty()) return;
  for (raft::Message& message : responses) {
    if (message.to == replica()) {
      (void)core_->step(std::move(message));
    } else if (!silent()) {
      services_.send(id(), std::move(message));
    }
  }
  core_->recycle(std::move(responses));
  services_.activate(*this);
}

void Replica::save_commit() {
  // Becomes durable with some later write. If it is lost, a restarted group knows an older commit
  // index and learns the newer one from its leader.
  if (install_.under_way()) return;
  log::GroupAppend record;
  record.hard_state = appends_.take_unwritten();
  if (!record.hard_state) return;
  record.group = id();
  record.must_sync = false;
  services_.log().stage(record, nullptr);
}

void Replica::state_saved(LogIndex index, bool ok, uint64_t bytes) {
  StateSaver& saver = log_cutter_.saver();
  if (!ok || services_.disk_low()) saver.pause(services_.now());
  if (!ok) {
    MR_COVERAGE("state found no room to be saved");
    saver.failed();
    return;
  }
  saver.saved(index, bytes);
  cut_log();
}

void Replica::cut_log() {
  if (may_cut()) log_cutter_.cut(*core_);
}

void Replica::release_log_tail() {
  if (may_cut()) log_cutter_.release_tail(*core_);
}

bool Replica::drop_log_backlog() {
  if (!may_cut()) return false;
  log_cutter_.drop_backlog();
  return true;
}

void Replica::cut_for_space() {
  release_log_tail();
  drop_log_backlog();
}

bool Replica::vacate_log_segments(uint64_t segments, Vacating what) {
  return may_cut() && log_cutter_.vacate(*core_, segments, what);
}

std::unique_ptr<SnapshotReader> Replica::snapshot_to_measure() {
  if (!wants_snapshot_measured() || !may_cut()) return nullptr;
  auto reader = state_machine_->snapshot();
  return reader ? std::move(*reader) : nullptr;
}

void Replica::snapshot_measured(uint64_t log_bytes, uint64_t snapshot_bytes) {
  log_cutter_.backlog_limit().measured(log_bytes, snapshot_bytes);
  cut_log();
}

bool Replica::trim_old_entries() { return !may_cut() || log_cutter_.trim_old(*core_); }

void Replica::trim_if_idle() {
  if (may_cut()) log_cutter_.trim_if_idle(*core_);
}

}  // namespace multiraft::host

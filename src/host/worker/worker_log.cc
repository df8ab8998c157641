#include "host/worker/worker_log.h"

#include <utility>

namespace multiraft::host {

// -- Callbacks.

Callback<void()> WorkerLog::relay(Callback<void()> durable) {
  if (!durable) return nullptr;
  waiting_.push_back(std::move(durable));
  return [this] {
    if (durable_.fetch_add(1) > 0) return;
    if (&worker_ == &owner_) return call_durable();
    worker_.post(if_alive(open_, [this] { call_durable(); }));
  };
}

void WorkerLog::call_durable() {
  for (size_t due = durable_.exchange(0); due > 0 && !open_.ended(); --due) {
    Callback<void()> durable = std::move(waiting_.front());
    waiting_.pop_front();
    durable();
  }
}

void WorkerLog::on_read(GroupId group) {
  worker_.post(if_alive(open_, [this, group] { ready_(group); }));
}

// -- Changes.

env::Visit WorkerLog::visit_to_stage() {
  has_staged_ = true;
  return env::Visit(owner_);
}

Result<log::GroupLog*> WorkerLog::create_group(GroupId group, ReplicaId replica,
                                               const raft::Snapshot& log_start) {
  const env::Visit visit = visit_to_stage();
  return log_.create_group(group, replica, log_start);
}

log::GroupLog* WorkerLog::replace_group(GroupId group, ReplicaId replica,
                                        const raft::Snapshot& log_start) {
  const env::Visit visit = visit_to_stage();
  return log_.replace_group(group, replica, log_start);
}

Status WorkerLog::remove_group(GroupId group, Callback<void()> durable) {
  const env::Visit visit = visit_to_stage();
  // The log drops the callback if it refuses, and that would shift all later ones.
  return log_.remove_group(group, log_.group(group) ? relay(std::move(durable)) : nullptr);
}

void WorkerLog::stage(const log::GroupAppend& append, Callback<void()> durable) {
  Callback<void()> relayed = relay(std::move(durable));
  const env::Visit visit = visit_to_stage();
  log_.stage(append, std::move(relayed));
}

void WorkerLog::announce_install(GroupId group, const raft::Snapshot& snapshot,
                                 Callback<void()> durable) {
  const env::Visit visit = visit_to_stage();
  log_.announce_install(group, snapshot, relay(std::move(durable)));
}

void WorkerLog::compact(GroupId group, const raft::Snapshot& log_start) {
  const env::Visit visit = visit_to_stage();
  log_.compact(group, log_start);
}

void WorkerLog::flush() {
  if (!std::exchange(has_staged_, false)) return;
  const env::Visit visit(owner_);
  log_.flush();
}

void WorkerLog::set_segments_max(uint64_t segments) {
  const env::Visit visit(owner_);
  log_.set_segments_max(segments);
}

// -- Questions.

std::vector<GroupId> WorkerLog::groups() const {
  const env::Visit visit(owner_);
  std::vector<GroupId> groups = log_.groups();
  std::erase_if(groups, std::not_fn(is_mine_));
  return groups;
}

log::GroupLog* WorkerLog::group(GroupId group) {
  const env::Visit visit(owner_);
  return log_.group(group);
}

uint64_t WorkerLog::bytes_pending() const {
  const env::Visit visit(owner_);
  return log_.bytes_pending();
}

std::optional<env::MonotonicTime> WorkerLog::oldest_pending_write() const {
  const env::Visit visit(owner_);
  return log_.oldest_pending_write();
}

std::optional<env::MonotonicTime> WorkerLog::oldest_pending_read() const {
  const env::Visit visit(owner_);
  return log_.oldest_pending_read();
}

log::LogStats WorkerLog::stats() const {
  const env::Visit visit(owner_);
  return log_.stats();
}

log::LogRetained WorkerLog::retained() const {
  const env::Visit visit(owner_);
  return log_.retained();
}

}  // namespace multiraft::host

#include "library/reports.h"

#include <algorithm>
#include <cstdlib>
#include <utility>

#include "env/posix/host_process.h"
#include "registry/types.h"

namespace multiraft::library {
namespace {

/// The exit status of the server after a disk failure (docs/reference/flags.md).
constexpr int kDiskFailure = 5;

LogLevel level_of(raft::LogLevel level) {
  switch (level) {
    case raft::LogLevel::kDebug:
    case raft::LogLevel::kRoutine:
      return LogLevel::kDebug;
    case raft::LogLevel::kInfo:
      return LogLevel::kInfo;
    case raft::LogLevel::kWarn:
      return LogLevel::kWarning;
    case raft::LogLevel::kError:
    case raft::LogLevel::kFatal:
      return LogLevel::kError;
  }
  return LogLevel::kInfo;
}

LogLevel level_of(env::Severity severity) {
  switch (severity) {
    case env::Severity::kDebug:
      return LogLevel::kDebug;
    case env::Severity::kInfo:
      return LogLevel::kInfo;
    case env::Severity::kWarn:
      return LogLevel::kWarning;
    case env::Severity::kError:
      return LogLevel::kError;
  }
  return LogLevel::kInfo;
}

}  // namespace

std::vector<GroupMember> members_of(const raft::ConfState& state) {
  std::vector<GroupMember> members;
  const auto add = [&](const std::vector<ReplicaId>& replicas, bool voter) {
    for (const ReplicaId replica : replicas) {
      const auto known =
          std::find_if(members.begin(), members.end(),
                       [&](const GroupMember& member) { return member.node == replica.node(); });
      if (known == members.end()) members.push_back({replica.node(), voter});
    }
  };
  add(state.voters, true);
  add(state.voters_outgoing, true);
  add(state.learners, false);
  add(state.learners_next, false);
  std::sort(members.begin(), members.end(),
            [](const GroupMember& a, const GroupMember& b) { return a.node < b.node; });
  return members;
}

void StandardErrorListener::on_stopped(StopReason, const Status& status) {
  env::write_to_standard_error(
      "multiraft: the node no longer takes part in its cluster: " + status.message() + "\n");
}

void Reports::when_ready(Callback<void(Status)> done) {
  Status status;
  {
    MutexLock lock(mutex_);
    if (!ready_ && stopped_.is_ok()) {
      waiting_.push_back(std::move(done));
      return;
    }
    status = stopped_;
  }
  done(std::move(status));
}

void Reports::on_ready() {
  listener_.on_ready();
  std::vector<Callback<void(Status)>> waiting;
  {
    MutexLock lock(mutex_);
    ready_ = true;
    waiting.swap(waiting_);
  }
  for (auto& done : waiting) done(Status::ok());
}

void Reports::on_removed() {
  stop(StopReason::kRemoved,
       Status(StatusCode::kConflict, "the node was removed from its cluster"));
}

void Reports::stop(StopReason reason, const Status& status) {
  stopped(Status(StatusCode::kCancelled, status.message()));
  listener_.on_stopped(reason, status);
}

void Reports::stopped(const Status& why) {
  std::vector<Callback<void(Status)>> waiting;
  {
    MutexLock lock(mutex_);
    if (stopped_.is_ok()) stopped_ = why;
    waiting.swap(waiting_);
  }
  for (auto& done : waiting) done(why);
}

void Reports::on_fatal(const Status& status) {
  // Also with a listener, which may ignore this event, or log it to a buffer that is never flushed.
  env::write_to_standard_error("multiraft: the process exits with status " +
                               std::to_string(kDiskFailure) +
                               " after a disk failure: " + status.message() +
                               "; check the disk, and start the program again\n");
  listener_.on_disk_failure(status);
  // Destructors would still answer other nodes, which must not happen after a disk failure.
  std::_Exit(kDiskFailure);
}

void Reports::on_leadership(GroupId group, const raft::SoftState& state, Term term) {
  if (group == registry::kRegistryGroup) return;
  listener_.on_leader(group, state.leader.node(), term);
}

void Reports::on_conf_state(GroupId group, const raft::ConfState& state) {
  if (group == registry::kRegistryGroup) return;
  listener_.on_members(group, members_of(state));
}

void Reports::on_disk_state(host::DiskState state, const std::string& text) {
  listener_.on_disk_low(state != host::DiskState::kOk, text);
}

void Reports::log(raft::LogLevel level, std::string_view text) {
  listener_.on_log(level_of(level), text);
}

void Reports::write(env::Severity severity, std::string_view text,
                    std::span<const env::EventField> fields) {
  std::string line(text);
  for (const env::EventField& field : fields) {
    line += " " + std::string(field.name) + "=" + field.value;
  }
  listener_.on_log(level_of(severity), line);
}

}  // namespace multiraft::library

#include "backup/agent/workplace.h"

#include <algorithm>
#include <utility>

#include "backup/agent/catalog.h"
#include "base/backoff.h"

namespace multiraft::agent {

Workplace::Workplace(backup::Clients& own_clients, storage::Storage& location,
                     Reporter& own_reporter, const FollowOptions& own_options,
                     Identity own_identity, BasePacing& own_pacing, std::optional<Lineage> lineage)
    : clients(own_clients),
      env(own_clients.environment()),
      storage(location),
      reporter(own_reporter),
      options(own_options),
      identity(std::move(own_identity)),
      epoch(lineage ? lineage->epoch : ""),
      pacing(own_pacing),
      nonce_(static_cast<uint32_t>(env.random_u64())) {
  if (lineage) guard_.emplace(storage, reporter, std::move(*lineage), nonce_);
}

Status Workplace::check_identity() {
  MR_RETURN_IF_ERROR(clients.check_running());
  const auto stored = read_identity(storage);
  if (!stored && stored.status().code() != StatusCode::kCorruption) return stored.status();
  if (stored && *stored == identity) return check_history();
  options.log(storage.describe(kIdentityFile) +
              " is gone or has changed, so the agent begins again");
  clients.stop();
  return clients.check_running();
}

/// The next turn finds out what has happened, because only that has a settled head.
Status Workplace::check_history() {
  if (!guard_) return Status::ok();
  const Result<bool> is_owner = guard_->owns_location();
  if (!is_owner || *is_owner) return is_owner.status();
  options.log(storage.describe("") + " has restore points that this agent has not written");
  clients.stop();
  return clients.check_running();
}

Result<std::optional<Lineage>> Workplace::announce(const Point& point) {
  if (!guard_) {
    if (!reporter.record().has_checks) return std::optional<Lineage>();
    options.log("the cluster has epochs now, so the agent begins again");
    clients.stop();
    return clients.check_running();
  }
  for (bool is_first = true;; is_first = false) {
    MR_RETURN_IF_ERROR(clients.check_running());
    Result<Head> before = reporter.announce_point(point);
    if (before.status().code() == StatusCode::kCancelled) return before.status();
    if (before) {
      // Of two copies that begin at once, the later one stops before it has a point.
      if (point.number == 1 || guard_->is_overdue()) {
        MR_RETURN_IF_ERROR(persist([this] { return check_history(); }));
      }
      return std::optional(guard_->lineage(std::move(*before)));
    }
    const std::string text = "waiting for the cluster: " + before.status().message();
    reporter.note_result(Duty::kStream, {StatusCode::kUnavailable, text});
    if (is_first) options.log(text);
    MR_RETURN_IF_ERROR(clients.pause(200 * env::kMillisecond));
  }
}

Result<RunId> Workplace::next_id(uint64_t time_ms) {
  MR_RETURN_IF_ERROR(check_identity());
  // A common nonce shows which segments a set belongs to, if the location ever has a fork.
  const uint32_t nonce = guard_ ? nonce_ : static_cast<uint32_t>(env.random_u64());
  const Result<uint64_t> last = read_last_sequence(storage);
  if (!last) return last.status();
  const MutexLock lock(mutex_);
  sequence_ = std::max(sequence_, *last) + 1;
  return RunId{time_ms, nonce, sequence_};
}

Status Workplace::persist(absl::FunctionRef<Status()> step) {
  Backoff pauses(200 * env::kMillisecond, 5 * env::kSecond);
  for (bool is_first = true;; is_first = false) {
    // A volume that has failed may come back as the empty directory below it.
    Status status = is_first ? clients.check_running() : check_identity();
    if (status) status = step();
    if (status.code() == StatusCode::kCancelled || status.code() == StatusCode::kUnsupported) {
      return status;
    }
    reporter.note_result(Duty::kStream, status);
    if (status) {
      if (!is_first) options.log("the storage works again");
      return status;
    }
    reporter.note_write(status);
    if (is_first) options.log("retrying: " + status.message());
    MR_RETURN_IF_ERROR(clients.pause(pauses.next_ns()));
  }
}

Result<uint64_t> Workplace::confirm_turn() {
  for (;;) {
    MR_RETURN_IF_ERROR(clients.check_running());
    Status confirmed = reporter.confirm();
    if (confirmed) return reporter.last_time_ms();
    if (confirmed.code() != StatusCode::kUnavailable) return confirmed;
    MR_RETURN_IF_ERROR(clients.pause(env::kSecond));
  }
}

void Workplace::begin_saving(const std::string& directory) {
  const MutexLock lock(mutex_);
  saving_.insert(directory);
  recent_.insert(directory);
}

void Workplace::end_saving(const std::string& directory) {
  const MutexLock lock(mutex_);
  saving_.erase(directory);
}

void Workplace::forget_saved() {
  const MutexLock lock(mutex_);
  recent_ = saving_;
}

std::set<std::string> Workplace::recently_saved() const {
  const MutexLock lock(mutex_);
  return recent_;
}

}  // namespace multiraft::agent

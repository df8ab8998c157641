#include "backup/agent/reporter.h"

#include <absl/strings/str_cat.h>

#include <algorithm>
#include <utility>

#include "backup/agent/times.h"
#include "backup/outage.h"

namespace multiraft::agent {
namespace {

constexpr int64_t kReportTimeoutMs = 3'000;
constexpr int64_t kStandbyPollNs = 500 * env::kMillisecond;
/// An agent counts as gone after so many of its reports are missing.
constexpr int64_t kMissedReportsMax = 3;
/// An idle stream has a heartbeat every ten seconds.
constexpr int64_t kSilencePatienceNs = 30 * env::kSecond;
/// Enough for two requests with the time limit of client_api::Call::for_ranges().
constexpr int64_t kExcuseNsPerRange = 6 * env::kMillisecond;
constexpr int kPatienceDoublingsMax = 7;

/// Until there is a restore point, the record has only the time of the first report.
bool has_been_silent(const Record& record) {
  constexpr uint64_t kSilenceMs = 15'000;
  return record.period.newest_ms != 0 && record.reported_ms + kSilenceMs < record.now_ms;
}

}  // namespace

Reporter::Reporter(const backup::Clients& clients, const FollowOptions& options)
    : clients_(clients),
      clock_(clients.environment().clock()),
      options_(options),
      interval_ns_(std::clamp(options.every_ns, env::kSecond, 5 * env::kSecond)),
      id_(absl::StrCat(absl::Hex(clients.environment().random_u64(), absl::kZeroPad16))),
      client_(clients.make(kReportTimeoutMs)),
      thread_(clients.environment().start_executor("backup-report")) {}

client_api::MaybeFailure Reporter::send(std::optional<std::string> agent,
                                        const std::string& replaces) {
  Report report;
  {
    const MutexLock lock(mutex_);
    report = contents_;
    // An earlier agent's error stays until something has worked.
    if (has_written_) report.error = "";
    if (!errors_.empty()) report.error = errors_.begin()->second;
  }
  report.name = name_;
  report.location = options_.location;
  report.agent = std::move(agent);
  report.replaces = replaces;
  report.max_age_seconds = options_.max_age_seconds;
  report.base_max_age_seconds = options_.max_age_of_copies(options_.base_every_ns);
  if (!report.groups_max_age_seconds) {
    report.groups_max_age_seconds = options_.max_age_of_copies(options_.groups_every_ns);
  }
  Record record;
  const env::MonotonicTime sent_at = clock_.now();
  client_api::MaybeFailure failure = send_report(*client_, report, record);
  const MutexLock lock(mutex_);
  if (failure || clock_.now() - accepted_at_ >= kMissedReportsMax * interval_ns_) ++interruptions_;
  if (!failure) accepted_at_ = sent_at;
  if (!failure) contents_.previous_head = report.head;
  if (!failure) record_ = std::move(record);
  // A standby could do no better while the cluster is down.
  if (failure && !are_writes_failing_) restart_patience();
  return failure;
}

void Reporter::announce(const std::string& name) {
  thread_->run_and_wait([&] {
    name_ = name;
    (void)send(std::nullopt, "");
  });
}

client_api::MaybeFailure Reporter::acquire(const std::string& name, std::function<void()> on_lost,
                                           Inspect inspect) {
  for (bool is_outage_noted = false;;) {
    client_api::MaybeFailure failure;
    std::optional<Record> record;
    bool may_take = false;
    thread_->run_and_wait([&] {
      name_ = name;
      failure = read_record(*client_, name_, record);
      may_take = !failure && is_free(record.value_or(Record()));
    });
    // This may wait for the storage, so it must not hold up the thread.
    if (record) {
      if (client_api::MaybeFailure refusal = inspect(*record, may_take)) return refusal;
    }
    bool is_active = false;
    thread_->run_and_wait([&] {
      if (may_take) failure = try_to_acquire(record);
      is_active = is_active_;
      // The other agent cannot report during an outage either.
      if (failure) other_seen_at_ = clock_.now();
      if (!is_active) return;
      is_vacant_ = false;
      is_standing_by_ = false;
      on_lost_ = std::move(on_lost);
      schedule_report();
      const MutexLock lock(mutex_);
      ++turns_without_write_;
      are_writes_failing_ = false;
      restart_patience();
    });
    if (is_active) return std::nullopt;
    if (failure && !backup::is_outage(*failure)) return failure;
    if (failure && !is_outage_noted) {
      options_.log("waiting for the cluster: " + client_api::status_of(*failure).message());
    }
    is_outage_noted = failure.has_value();
    if (Status paused = clients_.pause(kStandbyPollNs); !paused) return paused;
  }
}

bool Reporter::is_free(const Record& record) {
  const std::string& agent = record.agent;
  is_standing_by_ = !agent.empty() && agent != id_;
  if (is_standing_by_) {
    const env::MonotonicTime now = clock_.now();
    const int64_t patience_ns = kMissedReportsMax * interval_ns_;
    // Clocks are trusted only once, so that wrong ones cannot make two agents take turns.
    const bool has_long_ended = other_agent_.empty() && has_been_silent(record);
    if (agent != other_agent_ && !has_long_ended) {
      options_.log("standing by for agent " + agent + " of " + record.location +
                   ", and taking over when it has not reported for " +
                   rough_duration(static_cast<uint64_t>(patience_ns / env::kMillisecond)));
    }
    if (agent != other_agent_ || record.reports != other_reports_) other_seen_at_ = now;
    other_agent_ = agent;
    other_reports_ = record.reports;
    if (!has_long_ended && now - other_seen_at_ < patience_ns) return false;
  }
  return true;
}

client_api::MaybeFailure Reporter::try_to_acquire(const std::optional<Record>& record) {
  client_api::MaybeFailure failure = send(id_, record ? record->agent : "");
  is_active_ = !failure;
  if (!failure || !is_turn_taken(*failure)) return failure;
  // Either another agent was faster, or the cluster has too many records to add this one.
  const bool is_race = record || !std::exchange(was_refused_, true);
  return is_race ? std::nullopt : failure;
}

void Reporter::schedule_report() {
  timer_ = thread_->run_at(clock_.now() + interval_ns_, [this] {
    // During an outage, health shows the age of the last report that has arrived.
    (void)report();
    if (is_active_) schedule_report();
  });
}

Status Reporter::report() {
  Status lost(StatusCode::kCancelled, "another backup agent has taken over");
  if (!is_active_) return lost;
  const auto give_up = [&] {
    is_active_ = false;
    thread_->cancel(timer_);
    options_.log(lost.message());
    on_lost_();
    return lost;
  };
  // A successor may have come, and left the turn vacant. The record would then accept what we knew
  // about the location before.
  if (clock_.now() - accepted_at_ >= kMissedReportsMax * interval_ns_) {
    std::optional<Record> record;
    const client_api::MaybeFailure unread = read_record(*client_, name_, record);
    if (unread) {
      const MutexLock lock(mutex_);
      ++interruptions_;
      if (!are_writes_failing_) restart_patience();
      return client_api::status_of(*unread);
    }
    if (record && record->agent != id_) return give_up();
  }
  const bool was_vacant = is_vacant_;
  {
    const MutexLock lock(mutex_);
    is_vacant_ = clock_.now() >= vacates_at_;
  }
  if (is_vacant_ && !was_vacant) options_.log("there is no progress, so a standby may take over");
  const client_api::MaybeFailure failure = is_vacant_ ? send("", id_) : send(id_, "");
  bool ignores_head = false;
  {
    const MutexLock lock(mutex_);
    // Such a cluster has returned to a state from before its upgrade.
    ignores_head = !failure && !contents_.epoch.empty() && !record_.has_checks;
  }
  if (!failure && !ignores_head) return Status::ok();
  if (ignores_head || is_wrong_epoch(*failure)) {
    lost = Status(StatusCode::kCancelled, "the cluster is in another epoch now");
  } else if (is_wrong_head(*failure)) {
    lost = Status(StatusCode::kCancelled,
                  "the cluster's record of this backup has changed, so the agent begins again");
  } else if (!is_turn_taken(*failure) && !is_wrong_location(*failure)) {
    return client_api::status_of(*failure);
  }
  return give_up();
}

void Reporter::bind(const Record& record, Head head) {
  // No report may be in progress, because its response would count for this head.
  thread_->run_and_wait([&] {
    const MutexLock lock(mutex_);
    contents_.location_id = record.location_id;
    contents_.epoch = record.cluster_epoch;
    contents_.previous_head = record.head;
    contents_.head = head.text();
    head_ = std::move(head);
  });
}

Result<Head> Reporter::announce_point(const Point& point) {
  Head before;
  Status announced;
  const auto propose = [&]() -> Status {
    const MutexLock lock(mutex_);
    before = head_;
    const std::optional<Head> next = head_.with(point);
    if (!next) return {StatusCode::kCancelled, "the agent has begun a later segment"};
    // The segment itself is there if this is a retry.
    std::erase_if(before.marks, [&](const Mark& mark) { return mark.names(point.segment); });
    head_ = *next;
    contents_.head = head_.text();
    return Status::ok();
  };
  const auto is_settled = [this] {
    const MutexLock lock(mutex_);
    return contents_.head == contents_.previous_head;
  };
  thread_->run_and_wait([&] {
    // The cluster has one of two heads until it has responded, and a third could not name both.
    if (!is_active_ || !is_settled()) announced = report();
    if (announced) announced = propose();
    if (announced && !is_settled()) announced = report();
  });
  if (!announced) return announced;
  return before;
}

Head Reporter::head() const {
  const MutexLock lock(mutex_);
  return head_;
}

uint64_t Reporter::interruptions() const {
  const MutexLock lock(mutex_);
  return interruptions_;
}

Status Reporter::confirm() {
  Status status;
  thread_->run_and_wait([&] { status = report(); });
  return status;
}

uint64_t Reporter::last_time_ms() const {
  const MutexLock lock(mutex_);
  return record_.now_ms;
}

void Reporter::release() {
  thread_->run_and_wait([this] {
    thread_->cancel(timer_);
    // If this fails, the next agent only waits a little longer.
    if (std::exchange(is_active_, false)) (void)send("", id_);
    const MutexLock lock(mutex_);
    contents_ = {};
    errors_.clear();
    has_written_ = false;
  });
}

void Reporter::update(absl::FunctionRef<void(Report&)> change) {
  const MutexLock lock(mutex_);
  change(contents_);
}

bool Reporter::note_result(Duty duty, const Status& result) {
  if (result.code() == StatusCode::kCancelled) return false;
  const MutexLock lock(mutex_);
  if (result) {
    errors_.erase(duty);
    return false;
  }
  return std::exchange(errors_[duty], result.message()) != result.message();
}

/// Agents that are all too slow would otherwise interrupt each other forever.
void Reporter::restart_patience() {
  const int doublings = std::clamp(turns_without_write_ - 1, 0, kPatienceDoublingsMax);
  vacates_at_ = std::max(clock_.now(), excused_until_) + (kSilencePatienceNs << doublings);
}

void Reporter::excuse_work_in_ranges(uint64_t count) {
  const MutexLock lock(mutex_);
  excused_until_ = clock_.now() + static_cast<int64_t>(count) * kExcuseNsPerRange;
  if (!are_writes_failing_) restart_patience();
}

void Reporter::note_activity() {
  const MutexLock lock(mutex_);
  if (!are_writes_failing_) restart_patience();
}

void Reporter::note_write(const Status& result) {
  const MutexLock lock(mutex_);
  const bool were_failing = std::exchange(are_writes_failing_, !result);
  if (result) {
    has_written_ = true;
    excused_until_ = clock_.now();
    turns_without_write_ = 0;
    restart_patience();
  } else if (!were_failing && turns_without_write_ == 0 && options_.max_age_seconds > 0) {
    // The standby should have its first point before health calls the backup stale.
    const auto seconds = static_cast<int64_t>(std::min<uint64_t>(options_.max_age_seconds, 3'600));
    vacates_at_ = std::min(vacates_at_, clock_.now() + seconds * env::kSecond / 2);
  }
}

bool Reporter::is_stuck() const {
  const MutexLock lock(mutex_);
  return are_writes_failing_ || clock_.now() >= vacates_at_;
}

Record Reporter::record() const {
  const MutexLock lock(mutex_);
  return record_;
}

}  // namespace multiraft::agent

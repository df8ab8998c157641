// The archiver's dealings with the stream, and its bases.

#include "backup/agent/archiver.h"

#include <algorithm>
#include <chrono>
#include <utility>

#include "backup/agent/times.h"
#include "backup/save.h"

namespace multiraft::agent {
namespace {

constexpr int64_t kBasePollNs = env::kSecond;

}  // namespace

Archiver::Archiver(Workplace& place, backup::SnapshotHolder& snapshots)
    : place_(place),
      clock_(place.env.clock()),
      snapshots_(snapshots),
      retention_(place.env, place.storage,
                 {.keep_ms = static_cast<uint64_t>(place.options.keep_ns / env::kMillisecond),
                  .confirm_turn = [this] { return prepare_removal(); },
                  .log = place.options.log}),
      planner_(place.options),
      groups_(place),
      scrubber_(place),
      bases_(place.env, "backup-bases", [this] { return save_base_if_due(); }),
      checks_(place.env, "backup-checks", [this] { return check_if_due(); }) {}

Archiver::~Archiver() {
  place_.clients.stop();
  {
    const MutexLock lock(mutex_);
    stops_ = true;
    changed_.notify_all();
  }
  bases_.stop();
  checks_.stop();
  if (unfinished_) snapshots_.leave();
}

bool Archiver::adopt(UnfinishedBase base) {
  const Record record = place_.reporter.record();
  const bool is_too_old = record.wants_base() && record.base_requests > base.requests;
  if (is_too_old || record.is_damaged() || base.plan.archive.epoch != place_.epoch) {
    return false;
  }
  const client_api::MaybeFailure failure = snapshots_.adopt(base.plan.snapshot);
  const auto directory = storage::subdirectory(place_.storage, base_directory(base.id));
  if (failure && !backup::has_draft(*directory, base.plan.token)) {
    place_.options.log("cannot continue the unfinished base: " +
                       client_api::status_of(*failure).message());
    return false;
  }
  snapshots_.keep_at_close();
  place_.begin_saving(base_directory(base.id));
  place_.options.log("continuing the base " + place_.storage.describe(base_directory(base.id)));
  {
    const MutexLock lock(mutex_);
    planner_.adopt_base(base.requests);
    continues_base_ = true;
  }
  unfinished_ = std::move(base);
  return true;
}

/// An agent that has taken over may be continuing the base at its snapshot.
void Archiver::give_up_divided_base() {
  place_.confirm_turn() ? snapshots_.release() : snapshots_.leave();
}

/// A request needs a later snapshot, and so does a chain that has been lost since.
void Archiver::review_unfinished(const Record& record) {
  if (!unfinished_) return;
  {
    const MutexLock lock(mutex_);
    if (!planner_.has_lost_chain_since_base() && !planner_.has_new_request(record)) return;
  }
  give_up_divided_base();
  place_.end_saving(base_directory(std::exchange(unfinished_, std::nullopt)->id));
}

void Archiver::start(const Catalog& catalog) {
  apply_retention(catalog, {});
  const MutexLock lock(mutex_);
  planner_.schedule_check(clock_.now() + retention_.interval_ns());
  checks_.wake();
  bases_.wake();
}

void Archiver::note_point(const Point& point) {
  const MutexLock lock(mutex_);
  const bool extends_period = planner_.note_point(point, clock_.now());
  wake_due_check();
  if (!extends_period) return;
  place_.reporter.update([&](Report& report) {
    if (!report.period || report.period->newest_ms == 0) return;
    report.period->newest_ms = point.time_ms;
    report.period->oldest_ms = std::min(report.period->oldest_ms, point.time_ms);
  });
}

void Archiver::note_gap() {
  const MutexLock lock(mutex_);
  planner_.schedule_check(clock_.now());
  checks_.wake();
}

void Archiver::lose_chain() {
  const MutexLock lock(mutex_);
  planner_.lose_chain(clock_.now());
  wake_due_check();
  bases_.wake();
}

bool Archiver::is_restorable() {
  const MutexLock lock(mutex_);
  return planner_.is_restorable();
}

bool Archiver::wants_snapshot(int64_t timeout_ns) {
  const MutexLock lock(mutex_);
  const auto is_wanted = [this]() MR_REQUIRES(mutex_) { return request_ != nullptr; };
  if (timeout_ns == 0) return is_wanted();
  return changed_.wait_for(mutex_, std::chrono::nanoseconds(timeout_ns), is_wanted);
}

void Archiver::serve_snapshot(BeginBase begin) {
  SnapshotRequest* request = nullptr;
  {
    const MutexLock lock(mutex_);
    request = std::exchange(request_, nullptr);
  }
  MR_ASSERT(request != nullptr);
  client_api::MaybeFailure failure = begin(request->base, request->snapshot);
  const MutexLock lock(mutex_);
  request->failure = std::move(failure);
  request->segment = planner_.tip() ? planner_.tip()->segment : RunId();
  request->is_served = true;
  planner_.note_snapshot();
  changed_.notify_all();
}

client_api::MaybeFailure Archiver::request_snapshot(SnapshotRequest& request) {
  const MutexLock lock(mutex_);
  request_ = &request;
  changed_.notify_all();
  while (!request.is_served && !stops_) changed_.wait(mutex_);
  request_ = nullptr;
  return request.is_served ? request.failure : place_.clients.check_running();
}

env::MonotonicTime Archiver::save_base_if_due() {
  using Reason = BasePacing::Reason;
  using Outcome = BasePacing::Outcome;
  const env::MonotonicTime began = clock_.now();
  const Record record = place_.reporter.record();
  review_unfinished(record);
  std::optional<Reason> reason;
  {
    const MutexLock lock(mutex_);
    reason = planner_.reason_for_base(record, began);
    if (unfinished_ && planner_.chain() != ChainPlanner::Chain::kUnchecked)
      reason = Reason::kRepair;
    if (!reason || !place_.pacing.allows(*reason, began) || !place_.clients.check_running()) {
      return began + kBasePollNs;
    }
    planner_.begin_base(record, began);
  }
  SnapshotRequest request;
  const Status saved = save_base(request);
  if (!unfinished_) {
    snapshots_.release();
    place_.end_saving(base_directory(request.base));
  }
  if (!place_.clients.check_running()) {
    const MutexLock lock(mutex_);
    planner_.end_base(/*is_saved=*/false, clock_.now());
    return began + kBasePollNs;
  }

  // The next attempt at an unfinished base repeats no upload, so it needs no long pause.
  const bool has_uploaded = request.is_served && !request.failure && !unfinished_;
  const Outcome failure = has_uploaded ? Outcome::kFailed : Outcome::kFailedBeforeRanges;
  const int64_t pause_ns =
      place_.pacing.note(*reason, saved ? Outcome::kSaved : failure, began, clock_.now());
  const std::string error = "cannot save a base: " +
                            saved.message().substr(0, saved.message().find(backup::kPartialAdvice));
  const Status result = saved ? saved : Status(saved.code(), error);
  place_.reporter.note_result(Duty::kBase, result);
  if (!saved) {
    place_.options.log(error + ". The next attempt is in " +
                       rough_duration(static_cast<uint64_t>(pause_ns / env::kMillisecond)));
  }
  const MutexLock lock(mutex_);
  // Without a stream, only the base can show that this agent gets anywhere.
  if (!planner_.tip()) place_.reporter.note_write(result);
  continues_base_ = false;
  planner_.end_base(saved.is_ok(), clock_.now());
  wake_due_check();
  return clock_.now();
}

Status Archiver::save_base(SnapshotRequest& request) {
  const Result<uint64_t> now_ms = place_.confirm_turn();
  if (!now_ms) return now_ms.status();
  const Record record = place_.reporter.record();
  // A request that has just arrived must not count as served by the older snapshot.
  review_unfinished(record);
  const Result<RunId> id = unfinished_ ? unfinished_->id : place_.next_id(*now_ms);
  if (!id) return id.status();
  request.base = *id;
  const std::string directory = base_directory(*id);
  place_.begin_saving(directory);
  if (unfinished_) {
    request.segment = unfinished_->segment;
    request.is_served = true;
  }
  {
    const MutexLock lock(mutex_);
    planner_.name_base(*id, record, clock_.now());
    wake_due_check();
  }
  backup::Saver::Options saving;
  // One group that is down must not leave all keys without a backup.
  saving.extent = backup::Saver::Extent::kAllRanges;
  saving.parallel = place_.options.parallel;
  saving.temporary_directory = place_.options.temporary_directory;
  saving.has_own_directory = true;
  saving.needs_first_snapshot = true;
  saving.take_snapshot = [&](backup::Snapshot& snapshot) {
    client_api::MaybeFailure failure = request_snapshot(request);
    snapshot = request.snapshot;
    return failure;
  };
  // An agent that has taken over deletes unfinished archives.
  saving.before_manifest = [&]() -> Status {
    if (!request.is_served) return {StatusCode::kUnavailable, "the cluster has no ranges yet"};
    return place_.confirm_turn().status();
  };
  const auto inner = storage::subdirectory(place_.storage, directory);
  bool is_divided = unfinished_.has_value();
  saving.on_divided = [&] {
    is_divided = true;
    note_served_requests(*inner, record.base_requests);
    snapshots_.keep_at_close();
  };
  backup::Saver saver(place_.clients, *inner, std::move(saving));
  const Result<backup::Archive> saved =
      unfinished_ ? saver.resume(std::move(unfinished_->plan)) : saver.run();
  unfinished_.reset();
  // After any other error, the next attempt would fail too, or needs the space of this one.
  const StatusCode code = saved.status().code();
  if (saver.plan() && (code == StatusCode::kUnavailable || code == StatusCode::kCancelled)) {
    unfinished_ = {*id, request.segment, *saver.plan()};
  }
  if (code == StatusCode::kConflict && is_divided) {
    snapshots_.leave();
  } else if (!saved && is_divided && !unfinished_) {
    give_up_divided_base();
  }
  if (!saved) return saved.status();
  std::string missing;
  for (const GroupId group : saved->missing) missing += " " + to_string(group);
  if (!missing.empty()) {
    place_.options.log("the base lacks these groups, which are unavailable:" + missing);
  }
  const std::string marker = segment_directory(request.segment) + "/" + kSavedFile;
  if (const Status marked = storage::write_small(place_.storage, marker, ""); !marked) {
    place_.options.log(marked.message());
  }
  place_.options.log("saved the base " + place_.storage.describe(directory) +
                     ", whose keys are those of " + time_text(request.segment.time_ms));
  return Status::ok();
}

}  // namespace multiraft::agent

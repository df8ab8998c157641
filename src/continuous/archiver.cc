#include "continuous/archiver.h"

#include <absl/strings/str_cat.h>

#include <algorithm>
#include <chrono>
#include <utility>

#include "backup/save.h"
#include "continuous/catalog.h"
#include "continuous/retention.h"
#include "continuous/times.h"

namespace multiraft::continuous {
namespace {

constexpr int64_t kArchiverPollNs = 200 * env::kMillisecond;
constexpr int64_t kConfirmPatienceNs = 300 * env::kSecond;

uint64_t in_ms(int64_t duration_ns) {
  return static_cast<uint64_t>(duration_ns / env::kMillisecond);
}

}  // namespace

Archiver::Archiver(backup::Clients& clients, storage::Storage& storage,
                   backup::SnapshotHolder& snapshots, Reporter& reporter,
                   const FollowOptions& options, const RestorePlan* plan)
    : clients_(clients),
      env_(clients.environment()),
      storage_(storage),
      snapshots_(snapshots),
      reporter_(reporter),
      options_(options),
      base_(plan != nullptr ? plan->base : RunId()),
      groups_ms_(plan != nullptr ? plan->groups_from_ms : 0),
      lacks_groups_(plan != nullptr && !plan->missing.empty()),
      tidy_at_(env_.clock().now()),
      base_ms_(base_.time_ms),
      thread_(env_.start_blocking_executor("backup-bases")) {
  thread_->post([this] { run(); });
}

Archiver::~Archiver() {
  clients_.stop();
  {
    const MutexLock lock(mutex_);
    stops_ = true;
    changed_.notify_all();
  }
  thread_->stop();
}

void Archiver::note_point(const Point& point) {
  const MutexLock lock(mutex_);
  tip_ = point;
  if (base_ms_ > 0 && point.number > 0) reporter_.set_restore_point(point.time_ms);
}

void Archiver::lose_chain() {
  const MutexLock lock(mutex_);
  ++chain_;
  base_ms_ = 0;
  tip_.reset();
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
  backup::MaybeFailure failure = begin(request->base, request->snapshot);
  const MutexLock lock(mutex_);
  request->failure = std::move(failure);
  request->chain = chain_;
  request->segment = tip_ ? tip_->segment : RunId();
  request->is_served = true;
  changed_.notify_all();
}

backup::MaybeFailure Archiver::request_snapshot(SnapshotRequest& request) {
  const MutexLock lock(mutex_);
  request_ = &request;
  changed_.notify_all();
  while (!request.is_served && !stops_) changed_.wait(mutex_);
  request_ = nullptr;
  return request.is_served ? request.failure : clients_.check_running();
}

bool Archiver::wait_for_next_round() {
  const MutexLock lock(mutex_);
  changed_.wait_for(mutex_, std::chrono::nanoseconds(kArchiverPollNs),
                    [this]() MR_REQUIRES(mutex_) { return stops_; });
  return clients_.check_running().is_ok();
}

void Archiver::run() {
  const int64_t tidy_ns = std::clamp(options_.keep_ns / 4, env::kSecond, 3'600 * env::kSecond);
  const int64_t sample_ns =
      static_cast<int64_t>(std::clamp<uint64_t>(options_.max_age_seconds / 5, 1, 60)) *
      env::kSecond;
  env::MonotonicTime sample_at = env_.clock().now() + sample_ns;
  while (wait_for_next_round()) {
    if (env_.clock().now() >= sample_at) {
      if (has_lost_files()) tidy_at_ = env_.clock().now();
      sample_at = env_.clock().now() + sample_ns;
    }
    if (env_.clock().now() >= tidy_at_) {
      const Status tidied = tidy();
      if (!tidied && clients_.check_running()) {
        options_.log("cannot remove old files: " + tidied.message());
      }
      tidy_at_ = env_.clock().now() + tidy_ns;
    }
    save_if_due();
  }
}

void Archiver::save_if_due() {
  const uint64_t now_ms = wall_ms(env_.clock());
  bool is_base_due = false;
  {
    const MutexLock lock(mutex_);
    is_base_due = base_ms_ == 0 || now_ms >= base_ms_ + in_ms(options_.base_every_ns);
  }
  const bool are_groups_due =
      lacks_groups_ ||
      (options_.groups_every_ns > 0 && now_ms >= groups_ms_ + in_ms(options_.groups_every_ns));
  const bool is_base = is_base_due && env_.clock().now() >= base_retry_.at;
  Retry& retry = is_base ? base_retry_ : groups_retry_;
  if (!is_base && (is_base_due || !are_groups_due || env_.clock().now() < retry.at)) return;
  const Status saved = save(is_base);
  if (saved) retry.pauses.reset();
  if (saved || !clients_.check_running()) return;
  const int64_t pause_ns = retry.pauses.next_ns();
  retry.at = env_.clock().now() + pause_ns;
  options_.log(absl::StrCat("cannot save ", is_base ? "a base" : "the explicit groups", ": ",
                            saved.message().substr(0, saved.message().find(backup::kPartialAdvice)),
                            ". The next attempt is in ", rough_duration(in_ms(pause_ns))));
}

Status Archiver::save(bool is_base) {
  const RunId id{wall_ms(env_.clock()), static_cast<uint32_t>(env_.random_u64())};
  const std::string directory = is_base ? base_directory(id) : groups_directory(id);
  SnapshotRequest request{id};
  backup::Saver::Options saving;
  saving.saves_ranges = is_base;
  // One group that is down must not leave all keys without a backup.
  saving.extent = is_base ? backup::Saver::Extent::kAllRanges : backup::Saver::Extent::kReachable;
  saving.parallel = options_.parallel;
  saving.temporary_directory = options_.temporary_directory;
  saving.needs_first_snapshot = true;
  saving.take_snapshot = [&](backup::Snapshot& snapshot) {
    backup::MaybeFailure failure = request_snapshot(request);
    snapshot = request.snapshot;
    return failure;
  };
  // A follower that has taken over deletes unfinished archives.
  saving.before_manifest = [&]() -> Status {
    if (is_base && !request.is_served) {
      return {StatusCode::kUnavailable, "the cluster has no ranges yet"};
    }
    const env::MonotonicTime deadline = env_.clock().now() + kConfirmPatienceNs;
    for (;;) {
      Status confirmed = reporter_.confirm();
      const bool may_pass = confirmed.code() == StatusCode::kUnavailable;
      if (!may_pass || env_.clock().now() >= deadline) return confirmed;
      MR_RETURN_IF_ERROR(clients_.pause(env::kSecond));
    }
  };
  const auto inner = storage::subdirectory(storage_, directory);
  const Result<backup::Archive> saved = backup::Saver(clients_, *inner, std::move(saving)).run();
  snapshots_.release();
  // This also removes the files of an attempt that has failed.
  if (is_base || !saved) tidy_at_ = env_.clock().now();
  if (!saved) return saved.status();
  std::string missing;
  for (const GroupId group : saved->missing) missing += " " + to_string(group);
  if (!is_base && !missing.empty()) {
    MR_RETURN_IF_ERROR(remove_obsolete(storage_, {directory, true}));
    return {StatusCode::kUnavailable, "these are unavailable:" + missing};
  }
  groups_ms_ = id.time_ms;
  lacks_groups_ = !missing.empty();
  if (!is_base) return Status::ok();
  if (lacks_groups_) options_.log("the base lacks these groups, which are unavailable:" + missing);
  const std::string marker = segment_directory(request.segment) + "/" + kSavedFile;
  if (const Status marked = storage::write_small(storage_, marker, ""); !marked) {
    options_.log(marked.message());
  }
  options_.log("saved the base " + storage_.describe(directory) + ", whose keys are those of " +
               time_text(request.segment.time_ms));
  const MutexLock lock(mutex_);
  const bool is_current = request.chain == chain_;
  if (is_current) {
    base_ = id;
    base_ms_ = id.time_ms;
  }
  reporter_.set_restore_point(is_current && tip_ ? tip_->time_ms : request.segment.time_ms);
  return Status::ok();
}

Status Archiver::tidy() {
  std::optional<Point> tip;
  {
    const MutexLock lock(mutex_);
    if (base_ms_ > 0) tip = tip_;
  }
  const Result<Catalog> catalog = Catalog::load(storage_);
  if (!catalog) return catalog.status();
  Status chain = tip ? catalog->check_chain(*tip) : Status::ok();
  if (tip && chain && catalog->plan_for(*tip, 0).base != base_) {
    chain = Status(StatusCode::kCorruption,
                   storage_.describe(base_directory(base_)) + " is incomplete");
  }
  if (!chain) {
    options_.log("a new base is needed, because " + chain.message());
    const MutexLock lock(mutex_);
    base_ms_ = 0;
  }
  return apply_retention(env_, storage_, *catalog, reporter_, options_);
}

bool Archiver::has_lost_files() {
  Point start;
  {
    const MutexLock lock(mutex_);
    if (base_ms_ == 0 || !tip_) return false;
    start.segment = tip_->segment;
  }
  const auto is_gone = [this](const std::string& name) {
    const Status read = storage_.read(name, [](std::string_view) { return Status::ok(); });
    return read.code() == StatusCode::kNotFound;
  };
  return is_gone(start.path()) ||
         is_gone(base_directory(base_) + "/" + std::string(backup::kListName));
}

Status apply_retention(env::Environment& env, storage::Storage& storage, const Catalog& catalog,
                       Reporter& reporter, const FollowOptions& options) {
  for (const Obsolete& obsolete :
       find_obsolete(catalog, wall_ms(env.clock()), in_ms(options.keep_ns))) {
    MR_RETURN_IF_ERROR(reporter.confirm());
    MR_RETURN_IF_ERROR(remove_obsolete(storage, obsolete));
    if (obsolete.directory.starts_with(kBasesDirectory)) {
      options.log("removed " + storage.describe(obsolete.directory));
    }
  }
  return Status::ok();
}

}  // namespace multiraft::continuous

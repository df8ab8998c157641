#include "continuous/recorder.h"

#include <algorithm>
#include <utility>

#include "base/backoff.h"
#include "client/problem.h"
#include "continuous/change_file.h"
#include "continuous/times.h"

namespace multiraft::continuous {
namespace {

/// A feed has no checkpoints while nothing changes. Its `idle` events then become restore points at
/// this interval, so an idle backup stays recent for health, and one whose stream has stalled does
/// not. Below cluster version 6 the follower connects again instead, which brings a checkpoint, and
/// also shows when the cluster has been upgraded.
constexpr int64_t kIdleRefreshNs = 15 * env::kSecond;
constexpr int64_t kDefaultKeepNs = 7 * 86'400 * env::kSecond;
constexpr uint64_t kClockLeadMsMax = 60'000;
constexpr int64_t kCalmNs = 600 * env::kSecond;
constexpr int64_t kRecorderPauseNs = 500 * env::kMillisecond;

/// A follower that is started by hand, without its usual options, must not delete weeks of history.
int64_t last_keep_ns(const Catalog& catalog) {
  uint64_t keep_ms = kDefaultKeepNs / env::kMillisecond;
  for (const auto& [id, segment] : catalog.segments()) {
    if (segment.start && segment.start->keep_ms > 0) keep_ms = segment.start->keep_ms;
  }
  return static_cast<int64_t>(std::min<uint64_t>(keep_ms, INT64_MAX / env::kMillisecond)) *
         env::kMillisecond;
}

}  // namespace

Status retry_while_unavailable(const backup::Clients& clients, const backup::Progress& log,
                               absl::FunctionRef<Status()> step) {
  Backoff pauses(200 * env::kMillisecond, 5 * env::kSecond);
  for (bool is_first = true;; is_first = false) {
    Status status = step();
    if (status.code() != StatusCode::kUnavailable) return status;
    if (is_first) log("retrying: " + status.message());
    MR_RETURN_IF_ERROR(clients.pause(pauses.next_ns()));
  }
}

Recorder::Recorder(backup::Clients& clients, storage::Storage& storage,
                   backup::SnapshotHolder& snapshots, Reporter& reporter,
                   const FollowOptions& options, Identity identity)
    : clients_(clients),
      env_(clients.environment()),
      storage_(storage),
      snapshots_(snapshots),
      reporter_(reporter),
      options_(options),
      identity_(std::move(identity)),
      stream_client_(clients.make()),
      client_(clients.make()),
      calm_at_(env_.clock().now()) {}

backup::Failure Recorder::run() {
  MR_RETURN_IF_ERROR(retry_while_unavailable(clients_, options_.log, [this] {
    const Result<Catalog> catalog = Catalog::load(storage_);
    return catalog ? resume_chain(*catalog) : catalog.status();
  }));
  for (;;) {
    MR_RETURN_IF_ERROR(clients_.check_running());
    if (archiver_->wants_snapshot(writer_ ? 0 : kRecorderPauseNs)) {
      archiver_->serve_snapshot([this](const RunId& base, backup::Snapshot& snapshot) {
        return begin_base(base, snapshot);
      });
    }
    if (!writer_) continue;
    if (backup::MaybeFailure failure = read_feed()) return *failure;
  }
}

Status Recorder::resume_chain(const Catalog& catalog) {
  const std::optional<Point> tip = catalog.tip();
  std::optional<RestorePlan> plan;
  if (options_.keep_ns == 0) options_.keep_ns = last_keep_ns(catalog);
  options_.log("restore points are kept for " +
               rough_duration(static_cast<uint64_t>(options_.keep_ns / env::kMillisecond)));
  // This comes before the first write, so that a shorter --keep can free a location that is full.
  const Status removed = apply_retention(env_, storage_, catalog, reporter_, options_);
  if (!removed) options_.log("cannot remove old files: " + removed.message());
  if (tip) {
    latest_ms_ = std::max(latest_ms_, tip->time_ms);
    const Result<SegmentStart>& start = catalog.segments().at(tip->segment).start;
    Status usable = catalog.check_chain(*tip);
    std::string position = usable ? start->position : "";
    if (usable && tip->number > 0) {
      const auto header = check_change_file(storage_, *tip);
      if (header.status().code() == StatusCode::kUnavailable) return header.status();
      usable = header.status();
      if (header) position = header->position;
    }
    if (usable) {
      MR_RETURN_IF_ERROR(begin_segment({.position = position, .previous = tip}, ++latest_ms_));
      plan = catalog.plan_for(*tip, UINT64_MAX);
    }
    options_.log(usable ? "continuing after " + time_text(tip->time_ms)
                        : "cannot continue after " + time_text(tip->time_ms) +
                              ", so a new base is needed: " + usable.message());
  }
  archiver_.emplace(clients_, storage_, snapshots_, reporter_, options_, plan ? &*plan : nullptr);
  return Status::ok();
}

backup::MaybeFailure Recorder::read_feed() {
  is_interrupted_ = false;
  is_caught_up_ = false;
  if (!reader_) {
    // A follower that wakes up after it was replaced must not take the feed from its successor.
    const Status has_turn =
        retry_while_unavailable(clients_, options_.log, [this] { return reporter_.confirm(); });
    if (!has_turn) return has_turn;
    backup::FeedConsumer& consumer = *this;
    reader_.emplace(*stream_client_, *client_, snapshots_, env_,
                    backup::FeedOptions{.name = identity_.name,
                                        .checkpoint_ns = options_.every_ns,
                                        .takes_over = true,
                                        .reports_idle = true,
                                        .makes_compact = true},
                    consumer);
  }
  backup::Failure end = reader_->run(writer_->position());
  if (is_interrupted_) return std::nullopt;
  if (backup::is_history_gone(end) || backup::has_code(end, "no_such_feed")) {
    return give_up_chain(end);
  }
  if (backup::has_code(end, "feed_taken_over") || backup::has_code(end, "feed_in_use")) {
    options_.log("another consumer has taken the feed " + identity_.name);
    reader_.reset();
  } else if (backup::is_temporary(end)) {
    note_outage(end);
  } else {
    return end;
  }
  if (Status paused = clients_.pause(kRecorderPauseNs); !paused) return paused;
  return std::nullopt;
}

backup::MaybeFailure Recorder::give_up_chain(const backup::Failure& cause) {
  options_.log(
      "the cluster no longer has the changes after " + time_text(writer_->last().time_ms) +
      ", so the next restore point will be a new base: " + backup::status_of(cause).message());
  writer_.reset();
  reader_.reset();
  // Otherwise a feed that is lost again at once would fill the storage with bases.
  if (env_.clock().now() >= calm_at_) {
    loss_pauses_.reset();
  } else if (Status paused = clients_.pause(loss_pauses_.next_ns()); !paused) {
    return paused;
  }
  calm_at_ = env_.clock().now() + kCalmNs;
  archiver_->lose_chain();
  return std::nullopt;
}

/// The feed keeps only the changes after its restart, so it comes before the snapshot. The reader
/// makes it compact as soon as the cluster allows that.
backup::MaybeFailure Recorder::prepare_feed() {
  const std::string path = "/v1/feeds/" + client::percent_encode(identity_.name);
  Result<client::Response> response = client_->call({"PUT", path, {}, "{}", "application/json"});
  if (!response || response->status != 200) return response;
  response = client_->call({"POST", path + "/restart", {}, {}, {}});
  return response && response->status == 204 ? backup::MaybeFailure() : std::move(response);
}

/// The stream continues from its own position, which is before the snapshot. A restore may lay the
/// first change file over the base anyway, because that file has the state of each changed key at a
/// checkpoint after the snapshot. If the base is never finished, the chain simply leads past it.
backup::MaybeFailure Recorder::begin_base(const RunId& base, backup::Snapshot& snapshot) {
  backup::MaybeFailure failure = writer_ ? std::nullopt : prepare_feed();
  if (!failure) failure = snapshots_.take({}, snapshot);
  if (failure) return failure;
  const Result<uint64_t> time_ms = next_time(snapshot.time);
  if (!time_ms) return time_ms.status();
  SegmentStart start{.position = writer_ ? writer_->position() : snapshot.position, .base = base};
  if (writer_) start.previous = writer_->last();
  if (Status begun = begin_segment(std::move(start), *time_ms); !begun) return begun;
  archiver_->note_point(writer_->last());
  return std::nullopt;
}

Status Recorder::begin_segment(SegmentStart start, uint64_t time_ms) {
  start.cluster = identity_.cluster;
  start.id = {time_ms, static_cast<uint32_t>(env_.random_u64())};
  start.every_ms = static_cast<uint64_t>(options_.every_ns / env::kMillisecond);
  start.keep_ms = static_cast<uint64_t>(options_.keep_ns / env::kMillisecond);
  SegmentWriter writer(env_, storage_, options_.temporary_directory, std::move(start));
  Status written =
      retry_while_unavailable(clients_, options_.log, [&] { return writer.write_start(); });
  // A service is started again and again while its disk is full.
  if (written.code() == StatusCode::kNoSpace) {
    (void)storage_.remove_tree(segment_directory(writer.last().segment));
  }
  if (written) writer_.emplace(std::move(writer));
  return written;
}

/// Nodes label the cuts, and their clocks differ. A label that is too late is safe, because the
/// point still has no later write. But labels never fall, so one clock that is far ahead would
/// spoil all that follow.
Result<uint64_t> Recorder::next_time(const std::string& cluster_time) {
  const Result<uint64_t> time_ms = typed_time(cluster_time);
  if (!time_ms) {
    return Status(StatusCode::kInternal,
                  "a checkpoint has no valid time; check the endpoint and any proxy before it");
  }
  const uint64_t limit_ms = wall_ms(env_.clock()) + kClockLeadMsMax;
  if (*time_ms > limit_ms && !is_skew_noted_) {
    options_.log("a node's clock is " + rough_duration(*time_ms - limit_ms + kClockLeadMsMax) +
                 " ahead of this machine's, so the times of restore points may be wrong: "
                 "synchronize the clocks");
  }
  is_skew_noted_ = *time_ms > limit_ms;
  latest_ms_ = std::max(latest_ms_ + 1, std::min(*time_ms, limit_ms));
  return latest_ms_;
}

Status Recorder::reset() {
  return {StatusCode::kCorruption, storage_.describe(writer_->last().path()) + " has no position"};
}

Status Recorder::resume(const std::string& /*position*/) {
  writer_->discard_changes();
  refresh_at_ = env_.clock().now() + std::max(kIdleRefreshNs, options_.every_ns);
  return Status::ok();
}

/// The stream is interrupted only at a checkpoint, so that a long backlog is never read twice. The
/// scan of a compact feed can take long before it finds a change, so it gets its checkpoint first.
Status Recorder::take(std::span<const backup::KeyChange> changes) {
  const bool is_watch = !reader_->has_own_stream();
  const bool is_stale = is_watch && env_.clock().now() >= refresh_at_;
  const bool may_interrupt = is_caught_up_ || (is_watch && changes.empty());
  is_interrupted_ =
      may_interrupt && !writer_->has_changes() && (is_stale || archiver_->wants_snapshot());
  if (is_interrupted_) return {StatusCode::kCancelled, "the stream begins again"};
  return writer_->add(changes);
}

Status Recorder::checkpoint(const backup::Checkpoint& checkpoint) {
  const Result<uint64_t> time_ms = next_time(checkpoint.time);
  if (!time_ms) return time_ms.status();
  MR_RETURN_IF_ERROR(retry_while_unavailable(clients_, options_.log, [&] {
    return writer_->write_checkpoint(checkpoint.position, *time_ms);
  }));
  archiver_->note_point(writer_->last());
  is_caught_up_ = true;
  if (std::exchange(is_outage_noted_, false)) options_.log("the cluster is available again");
  return reader_->has_own_stream() ? resume(checkpoint.position) : Status::ok();
}

Status Recorder::note_idle(const backup::Checkpoint& checkpoint) {
  return env_.clock().now() >= refresh_at_ ? this->checkpoint(checkpoint) : Status::ok();
}

void Recorder::note_outage(const backup::Failure& failure) {
  if (std::exchange(is_outage_noted_, true)) return;
  options_.log("waiting for the cluster: " + backup::status_of(failure).message());
}

}  // namespace multiraft::continuous

#include "backup/agent/recorder.h"

#include <algorithm>
#include <utility>

#include "backup/agent/change_file.h"
#include "backup/agent/last_point.h"
#include "backup/agent/overflow_file.h"
#include "backup/agent/times.h"
#include "backup/answers.h"
#include "backup/outage.h"
#include "client/api/history.h"
#include "client/api/streams.h"

namespace multiraft::agent {
namespace {

/// A feed has no checkpoints while nothing changes. Its `idle` events then become restore points at
/// this interval, so an idle backup stays recent for health, and one whose stream has stalled does
/// not.
constexpr int64_t kIdleRefreshNs = kIdleRefreshMs * env::kMillisecond;
constexpr int64_t kRecorderPauseNs = 500 * env::kMillisecond;

}  // namespace

Recorder::Recorder(Workplace& place, backup::SnapshotHolder& snapshots)
    : place_(place),
      snapshots_(snapshots),
      stream_client_(place.clients.make()),
      client_(place.clients.make()),
      chain_(place),
      archiver_(place, snapshots),
      point_requests_(place, archiver_) {}

client_api::Failure Recorder::run() {
  MR_RETURN_IF_ERROR(resume_chain());
  has_resumed_ = true;
  point_requests_.start();
  for (;;) {
    MR_RETURN_IF_ERROR(place_.clients.check_running());
    if (is_finishing_) {
      MR_RETURN_IF_ERROR(place_.clients.pause(kRecorderPauseNs));
      continue;
    }
    if (archiver_.wants_snapshot(chain_.has_chain() ? 0 : kRecorderPauseNs)) {
      archiver_.serve_snapshot([this](const RunId& base, backup::Snapshot& snapshot) {
        return begin_base(base, snapshot);
      });
    }
    if (!chain_.has_chain()) {
      place_.reporter.note_activity();
    } else if (client_api::MaybeFailure failure = read_feed()) {
      return *failure;
    }
  }
}

Status Recorder::resume_chain() {
  std::optional<ChainEnd> end;
  std::optional<Catalog> catalog;
  MR_RETURN_IF_ERROR(place_.persist([&]() -> Status {
    Result<Catalog> loaded = Catalog::load(place_.storage, {}, &place_.env);
    if (!loaded) return loaded.status();
    Result<std::optional<ChainEnd>> found = find_end(catalog.emplace(std::move(*loaded)));
    if (found) end = std::move(*found);
    return found.status();
  }));
  // This comes before the first write, so that retention can free a location that is full.
  archiver_.start(*catalog);
  catalog.reset();
  remove_overflow_files(place_.storage);
  if (end) MR_RETURN_IF_ERROR(chain_.continue_after(*end));
  publish_end();
  return Status::ok();
}

Result<std::optional<ChainEnd>> Recorder::find_end(const Catalog& catalog) {
  const std::optional<Point> tip = catalog.tip();
  if (!tip) return std::optional<ChainEnd>();
  place_.latest_ms = tip->time_ms;
  Status usable = catalog.check_chain(*tip);
  // The chain of a first base is usable as soon as that base is finished.
  std::optional<UnfinishedBase> base = find_unfinished_base(place_.storage, catalog, *tip);
  if (base && archiver_.adopt(std::move(*base))) usable = Status::ok();
  std::string position = usable ? catalog.segments().at(tip->segment).start->position : "";
  if (usable && tip->number > 0) {
    Result<std::string> stored = read_position(place_.storage, *tip);
    if (stored.status().code() == StatusCode::kUnavailable) return stored.status();
    usable = stored.status();
    if (stored) position = std::move(*stored);
    if (!stored) mark_suspect(place_.storage, tip->path());
  }
  if (usable) {
    place_.options.log("continuing after " + time_text(tip->time_ms));
    return std::optional(ChainEnd{*tip, std::move(position)});
  }
  // A storage that has begun to refuse everything is not damaged.
  MR_RETURN_IF_ERROR(place_.check_identity());
  place_.options.log("cannot continue after " + time_text(tip->time_ms) +
                     ", so a new base is needed: " + usable.message());
  return std::optional<ChainEnd>();
}

void Recorder::publish_end() {
  const MutexLock lock(mutex_);
  end_ = chain_.has_chain() ? std::optional(chain_.end()) : std::nullopt;
  if (is_finishing_) return;
  end_ ? archiver_.note_point(end_->point) : archiver_.lose_chain();
}

client_api::MaybeFailure Recorder::read_feed() {
  is_interrupted_ = false;
  is_caught_up_ = false;
  if (!reader_) {
    // An agent that wakes up after it was replaced must not take the feed from its successor.
    if (const auto has_turn = place_.confirm_turn(); !has_turn) return has_turn.status();
    if (is_finishing_) return std::nullopt;
    backup::FeedConsumer& consumer = *this;
    const uint64_t ranges = backup::count_ranges(*client_);
    place_.reporter.excuse_work_in_ranges(ranges);
    reader_.emplace(*stream_client_, *client_, place_.env,
                    backup::FeedOptions{.name = place_.identity.name,
                                        .checkpoint_ns = place_.options.every_ns,
                                        .takes_over = true,
                                        .reports_idle = true,
                                        .makes_compact = true,
                                        .has_heartbeats = true,
                                        .ranges = ranges},
                    consumer);
  }
  client_api::Failure end = reader_->run(chain_.end().position);
  if (is_interrupted_ || is_finishing_) return std::nullopt;
  const bool is_gone =
      client_api::is_history_gone(end) || client_api::has_code(end, "no_such_feed");
  if (std::exchange(is_out_of_room_, false) || is_gone) {
    place_.options.log(
        std::string(is_gone ? "the cluster no longer has" : "there is no room for") +
        " the changes after " + time_text(chain_.end().point.time_ms) +
        ", so the next restore point will be a new base: " + client_api::status_of(end).message());
    chain_.abandon();
    reader_.reset();
    publish_end();
    return std::nullopt;
  }
  if (client_api::has_code(end, "feed_taken_over") || client_api::has_code(end, "feed_in_use")) {
    // It may have been an agent that has come and gone, so the location may end elsewhere now.
    place_.options.log("another consumer has taken the feed " + place_.identity.name);
    (void)place_.clients.pause(kRecorderPauseNs);
    place_.clients.stop();
  } else if (backup::is_outage(end)) {
    note_outage(end);
  } else {
    return end;
  }
  if (Status paused = place_.clients.pause(kRecorderPauseNs); !paused) return paused;
  return std::nullopt;
}

/// The feed keeps only the changes after its restart, so it comes before the snapshot.
client_api::MaybeFailure Recorder::prepare_feed() {
  const std::string& name = place_.identity.name;
  const uint64_t ranges = backup::count_ranges(*client_);
  const boost::json::object definition{{"compact", true}};
  const auto feed = send(*client_, client_api::put_feed(name, definition).for_ranges(ranges));
  if (!feed) return feed.failure();
  return send(*client_, client_api::restart_feed(name).for_ranges(ranges)).failure();
}

client_api::MaybeFailure Recorder::begin_base(const RunId& base, backup::Snapshot& snapshot) {
  place_.reporter.excuse_work_in_ranges(backup::count_ranges(*client_));
  client_api::MaybeFailure failure = chain_.has_chain() ? std::nullopt : prepare_feed();
  if (!failure) failure = snapshots_.take({}, snapshot);
  place_.reporter.excuse_work_in_ranges(0);
  if (failure) return failure;
  if (Status begun = chain_.begin_base(base, snapshot); !begun) return begun;
  publish_end();
  return std::nullopt;
}

/// The error is reported first, so that it also stays if the process is killed or gives up.
Status Recorder::finish() {
  report_last_point("the agent has begun to stop, and has not saved its last changes");
  const Status confirmed = place_.reporter.confirm();
  const Status saved = confirmed ? save_last_changes() : confirmed;
  if (saved.code() == StatusCode::kCancelled) return saved;
  report_last_point(saved ? "" : saved.message());
  return saved;
}

void Recorder::report_last_point(std::string error) {
  place_.reporter.update([&](Report& report) { report.last_point_error = std::move(error); });
}

/// The signal may come just after the turn has begun.
Status Recorder::await_chain() {
  while (!place_.reporter.is_stuck()) {
    if (has_resumed_) return Status::ok();
    MR_RETURN_IF_ERROR(place_.clients.pause(50 * env::kMillisecond));
  }
  return {StatusCode::kUnavailable, "the backup is not advancing"};
}

/// A base that has only just been saved needs its check before a set can refer to it.
Status Recorder::save_last_groups() {
  const env::MonotonicTime deadline = place_.env.clock().now() + 2 * env::kSecond;
  for (;;) {
    Status saved = archiver_.save_changed_groups();
    if (saved || place_.env.clock().now() >= deadline) return saved;
    MR_RETURN_IF_ERROR(place_.clients.pause(100 * env::kMillisecond));
  }
}

/// The stream may be waiting for its node, so this reads the feed on a new connection. If the
/// stream acknowledges one more point meanwhile, the second attempt begins after that.
Status Recorder::save_last_changes() {
  MR_RETURN_IF_ERROR(await_chain());
  is_finishing_ = true;
  if (!archiver_.is_restorable()) return {StatusCode::kNotFound, "no base is complete yet"};
  Result<Point> last = Status(StatusCode::kNotFound, "the feed is lost");
  for (int attempt = 0; attempt < 2 && !last; ++attempt) {
    std::optional<ChainEnd> end;
    {
      const MutexLock lock(mutex_);
      end = end_;
    }
    if (end) last = save_last_point(place_, *end);
  }
  if (!last) return last.status();
  archiver_.note_point(*last);
  (void)place_.reporter.confirm();
  MR_RETURN_IF_ERROR(save_last_groups());
  place_.options.log("saved the last restore point, " + time_text(last->time_ms));
  return Status::ok();
}

Status Recorder::reset() {
  return {StatusCode::kCorruption,
          place_.storage.describe(chain_.end().point.path()) + " has no position"};
}

Status Recorder::resume(const std::string& /*position*/) {
  chain_.discard_changes();
  refresh_at_ = place_.env.clock().now() + std::max(kIdleRefreshNs, place_.options.every_ns);
  return Status::ok();
}

/// The stream is interrupted only at a checkpoint, so that a long backlog is never read twice. The
/// scan of a compact feed can take long before it finds a change, so it gets its checkpoint first.
Status Recorder::take(std::span<const backup::KeyChange> changes) {
  place_.reporter.note_activity();
  is_interrupted_ = is_caught_up_ && !chain_.has_changes() && archiver_.wants_snapshot();
  if (is_interrupted_ || is_finishing_)
    return {StatusCode::kCancelled, "the stream is interrupted"};
  const Status added = chain_.add(changes);
  is_out_of_room_ = added.code() == StatusCode::kNoSpace;
  return added;
}

Status Recorder::checkpoint(const backup::Checkpoint& checkpoint) {
  const Result<bool> is_after_gap = chain_.write(checkpoint);
  if (!is_after_gap) return is_after_gap.status();
  publish_end();
  if (*is_after_gap) archiver_.note_gap();
  point_requests_.note_point(chain_.end().point);
  is_caught_up_ = true;
  if (std::exchange(is_outage_noted_, false)) place_.options.log("the cluster is available again");
  return resume(checkpoint.position);
}

Status Recorder::note_idle(const backup::Checkpoint& checkpoint) {
  chain_.note_idle(checkpoint);
  {
    const MutexLock lock(mutex_);
    end_ = chain_.end();
  }
  const bool is_due = place_.env.clock().now() >= refresh_at_ || point_requests_.needs_point();
  return is_due ? this->checkpoint(checkpoint) : Status::ok();
}

void Recorder::note_outage(const client_api::Failure& failure) {
  if (std::exchange(is_outage_noted_, true)) return;
  const std::string text = "waiting for the cluster: " + client_api::status_of(failure).message();
  place_.reporter.note_result(Duty::kStream, {StatusCode::kUnavailable, text});
  place_.options.log(text);
}

}  // namespace multiraft::agent

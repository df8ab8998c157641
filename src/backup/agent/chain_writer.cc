#include "backup/agent/chain_writer.h"

#include <absl/strings/str_cat.h>

#include <algorithm>
#include <utility>

#include "backup/agent/catalog.h"
#include "backup/agent/times.h"

namespace multiraft::agent {
namespace {

/// The clocks of the nodes differ a little, and the stream moves between them.
constexpr uint64_t kClockSpreadMsMax = 10'000;

}  // namespace

Status ChainWriter::continue_after(ChainEnd end) {
  known_until_ms_ = end.known_until_ms != 0 ? end.known_until_ms : end.point.time_ms;
  return begin_segment({.position = std::move(end.position), .previous = end.point},
                       end.point.time_ms + 1);
}

/// The stream continues from its own position, which is before the snapshot. A restore may lay the
/// first change file over the base anyway, because that file has the state of each changed key at a
/// checkpoint after the snapshot. If the base is never finished, the chain simply leads past it.
Status ChainWriter::begin_base(const RunId& base, const backup::Snapshot& snapshot) {
  const Result<uint64_t> time_ms = label_of(snapshot.time);
  if (!time_ms) return time_ms.status();
  SegmentStart start{.position = writer_ ? writer_->position() : snapshot.position, .base = base};
  if (writer_) start.previous = writer_->last();
  if (!writer_) known_until_ms_ = *time_ms;
  MR_RETURN_IF_ERROR(begin_segment(std::move(start), *time_ms));
  // The changes before the snapshot have not been read yet, so there may be some.
  return follows_a_gap(*time_ms) ? mark_gap(0) : Status::ok();
}

void ChainWriter::note_idle(const backup::Checkpoint& checkpoint) {
  if (const Result<uint64_t> time_ms = typed_time(checkpoint.time)) known_until_ms_ = *time_ms;
}

/// Below cluster version 7, the location must remain as the previous release expects it.
bool ChainWriter::follows_a_gap(uint64_t time_ms) const {
  const auto every_ms = static_cast<uint64_t>(place_.options.every_ns / env::kMillisecond);
  return !place_.epoch.empty() && time_ms > known_until_ms_ + usual_pause_ms(every_ms);
}

/// A catalog takes a short pause for a time without changes. The mark says that it was not.
Status ChainWriter::mark_gap(uint64_t number) {
  const std::string path =
      absl::StrCat(segment_directory(writer_->last().segment), "/", kGapPrefix, number);
  return place_.persist([&] { return storage::write_small(place_.storage, path, ""); });
}

Result<bool> ChainWriter::write(const backup::Checkpoint& checkpoint) {
  const Result<uint64_t> time_ms = label_of(checkpoint.time);
  if (!time_ms) return time_ms.status();
  // Times rise within a segment.
  if (*time_ms <= writer_->last().time_ms) {
    MR_RETURN_IF_ERROR(begin_segment({.position = writer_->position(), .previous = writer_->last()},
                                     *time_ms - 1));
  }
  const Point& last = writer_->last();
  MR_RETURN_IF_ERROR(place_.announce({last.segment, last.number + 1, *time_ms}).status());
  const bool is_after_gap = writer_->has_changes() && follows_a_gap(*time_ms);
  if (is_after_gap) MR_RETURN_IF_ERROR(mark_gap(last.number + 1));
  Status written;
  MR_RETURN_IF_ERROR(place_.persist([&] {
    written = writer_->write_checkpoint(checkpoint.position, *time_ms,
                                        [this] { place_.reporter.note_activity(); });
    return writer_->has_lost_changes() ? Status::ok() : written;
  }));
  MR_RETURN_IF_ERROR(written);
  place_.latest_ms = known_until_ms_ = *time_ms;
  place_.reporter.note_write(Status::ok());
  return is_after_gap;
}

/// A label that is too late is safe, because the point still has no later write. So a small step
/// back is ignored. After a large one, no moment until the clock has caught up could be restored.
Result<uint64_t> ChainWriter::label_of(const std::string& cluster_time) {
  const Result<uint64_t> time_ms = typed_time(cluster_time);
  if (!time_ms || *time_ms == 0) {
    return Status(StatusCode::kInternal,
                  "a checkpoint has no valid time; check the endpoint and any proxy before it");
  }
  const uint64_t latest_ms = place_.latest_ms;
  if (*time_ms + kClockSpreadMsMax >= latest_ms) {
    return std::max(*time_ms, latest_ms + 1);
  }
  ++place_.clock_falls;
  place_.options.log("the cluster's clock has gone back from " + time_text(latest_ms) + " to " +
                     time_text(*time_ms) + ": check the clocks of the nodes");
  return *time_ms;
}

Status ChainWriter::begin_segment(SegmentStart start, uint64_t time_ms) {
  start.cluster = place_.identity.cluster;
  start.every_ms = static_cast<uint64_t>(place_.options.every_ns / env::kMillisecond);
  start.keep_ms = place_.keep_ms;
  MR_RETURN_IF_ERROR(place_.persist([&]() -> Status {
    const Result<RunId> id = place_.next_id(time_ms);
    if (id) start.id = *id;
    return id.status();
  }));
  Result<std::optional<Lineage>> lineage = place_.announce({start.id});
  if (!lineage) return lineage.status();
  start.lineage = std::move(*lineage);
  MR_RETURN_IF_ERROR(place_.persist(
      [&] { return storage::write_small(place_.storage, Point{start.id}.path(), encode(start)); }));
  place_.latest_ms = time_ms;
  if (writer_) {
    writer_->move_to(start);
  } else {
    writer_.emplace(place_.env, place_.storage, place_.options.temporary_directory, start,
                    [this](absl::FunctionRef<Status()> request) {
                      Status done = place_.persist(request);
                      if (done) place_.reporter.note_write(done);
                      return done;
                    });
  }
  return Status::ok();
}

}  // namespace multiraft::agent

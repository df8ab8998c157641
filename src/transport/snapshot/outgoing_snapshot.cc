#include "transport/snapshot/outgoing_snapshot.h"

#include <algorithm>
#include <array>
#include <utility>

#include "base/coverage.h"

namespace multiraft::transport {
namespace {

constexpr size_t kAnswerBufferBytes = 4 * limits::kKiB;

}  // namespace

OutgoingSnapshot::OutgoingSnapshot(std::shared_ptr<Context> context, SnapshotThrottle& throttle,
                                   NodeId to, env::Address address, wire::SnapshotHeader header,
                                   std::unique_ptr<ChunkSource> source, Done done)
    : context_(std::move(context)),
      executor_(*context_->options.snapshot_executor),
      counters_(context_->snapshot_counters),
      throttle_(throttle),
      to_(to),
      address_(std::move(address)),
      header_(std::move(header)),
      window_(std::move(source)),
      done_(std::move(done)),
      pace_timer_(executor_),
      silence_timer_(executor_) {}

// -- Connections.

void OutgoingSnapshot::connect() {
  connector_ = Connector::start(context_, executor_, address_,
                                context_->hello(wire::ConnectionKind::kSnapshot, 0, to_),
                                context_->connect_limit_ns(),
                                if_alive(weak_from_this(), [this](Result<Connection> connection) {
                                  if (!done_) return;
                                  if (!connection) return lost(connection.status());
                                  begin(std::move(*connection));
                                }));
}

void OutgoingSnapshot::begin(Connection connection) {
  former_.reader.reset();
  former_.stream.reset();
  stream_ = std::move(connection.stream);
  progress_at_ = context_->now();
  pace_.reset();
  check_silence();
  frame_ = wire::encode(header_);
  write(frame_, {});
  reader_ = std::make_unique<FrameReader>(*stream_, *this, kAnswerBufferBytes,
                                          wire::payload_bytes_max(wire::FrameKind::kSnapshotAck));
  reader_->start(weak_from_this());
}

void OutgoingSnapshot::lost(const Status& why) {
  const env::MonotonicTime now = context_->now();
  hang_up();
  // Only a broken connection is tried again; a refusal is final.
  if (!ever_accepted_ || why.code() != StatusCode::kUnavailable) return finish(why);
  if (lost_at_ == env::MonotonicTime{} || moved_) {
    lost_at_ = now;
    moved_ = false;
    backoff_.reset();
  }
  if (now - lost_at_ >= window_.totals().resume_ns(context_->options.snapshot_resume_max_ns)) {
    MR_COVERAGE("snapshot stream given up after a break");
    return finish(why);
  }
  pace_timer_.set(now + backoff_.next_ns(), weak_from_this(), [this] { connect(); });
}

void OutgoingSnapshot::hang_up() {
  if (connector_) connector_->close();
  if (stream_) stream_->close();
  if (reader_) former_.reader = std::move(reader_);
  if (stream_) former_.stream = std::move(stream_);
  pace_timer_.cancel();
  silence_timer_.cancel();
  writing_ = accepted_ = end_sent_ = false;
  window_.interrupt();
}

// -- Chunks.

void OutgoingSnapshot::write(std::string_view head, std::string_view data) {
  writing_ = true;
  const std::array<std::string_view, 2> parts = {head, data};
  auto written = [this, bytes = head.size() + data.size()](const Status& status) {
    // The reader handles errors, because the receiver may have sent a reason before it closed.
    if (!done_ || !status) return;
    writing_ = false;
    progress_at_ = context_->now();
    counters_.frames_sent.add();
    counters_.bytes_sent.add(bytes);
    go_on();
  };
  stream_->write(parts, if_alive(weak_from_this(), std::move(written)));
}

void OutgoingSnapshot::note_pace() {
  // After the end was sent, the receiver may need long to finish, so that time does not count.
  pace_.waits(accepted_ && !end_sent_ && (writing_ || window_.full()), context_->now());
}

void OutgoingSnapshot::go_on() {
  note_pace();
  if (!accepted_ || writing_ || end_sent_ || pace_timer_.is_set()) return;
  if (window_.full()) return;
  if (context_->now() < throttle_.free_at()) {
    pace_timer_.set(throttle_.free_at(), weak_from_this(), [this] { go_on(); });
    return;
  }
  send_next();
}

void OutgoingSnapshot::send_next() {
  const auto next = window_.next();
  if (!next) return finish(next.status());
  const ChunkWindow::Chunk* chunk = *next;
  if (chunk == nullptr) {
    end_sent_ = true;
    frame_ = wire::encode(window_.end());
    write(frame_, {});
    return note_pace();
  }
  throttle_.spent(chunk->content_bytes, context_->now());
  counters_.snapshot_chunks_sent.add();
  counters_.snapshot_bytes_sent.add(chunk->content_bytes);
  if (chunk->again) counters_.snapshot_chunks_resent.add();
  write(chunk->head, chunk->data);
  note_pace();
}

// -- Acknowledgements.

bool OutgoingSnapshot::on_frame(const wire::FrameHeader& header, SharedBytes payload) {
  wire::SnapshotAck ack;
  Status status = header.kind == wire::FrameKind::kSnapshotAck
                      ? wire::decode(payload, ack)
                      : Status(StatusCode::kCorruption, "not an ack of a snapshot");
  if (!status) {
    counters_.frames_rejected.add();
    finish(status);
    return false;
  }
  if (ack.last) {
    finish(judge(ack));
    return false;
  }
  if (ack.code == StatusCode::kOverloaded && !accepted_) {
    MR_COVERAGE("snapshot stream waits for its turn");
    progress_at_ = context_->now();
    return true;
  }
  status = take_ack(ack);
  if (!status) {
    finish(status);
    return false;
  }
  progress_at_ = context_->now();
  go_on();
  return static_cast<bool>(done_);
}

Status OutgoingSnapshot::take_ack(const wire::SnapshotAck& ack) {
  if (!accepted_ && ack.chunks < window_.acknowledged()) {
    MR_COVERAGE("snapshot stream: the receiver lost what it had taken");
    return {StatusCode::kUnavailable,
            "node " + to_string(to_) + " has lost the part of the snapshot that it had received"};
  }
  // The first acknowledgement on a connection says where the stream continues.
  const auto confirmed = accepted_ ? window_.acknowledge(ack.chunks) : window_.resume(ack.chunks);
  if (!confirmed) {
    counters_.frames_rejected.add();
    return confirmed.status();
  }
  moved_ = moved_ || *confirmed > 0;
  pace_.took(*confirmed);
  if (!accepted_ && ever_accepted_) {
    MR_COVERAGE("snapshot stream resumed");
    counters_.snapshots_resumed.add();
  }
  accepted_ = ever_accepted_ = true;
  return Status::ok();
}

Status OutgoingSnapshot::judge(const wire::SnapshotAck& last) const {
  if (last.code != StatusCode::kOk) {
    return {last.code, "node " + to_string(to_) + ": " + last.text};
  }
  // The receiver may have finished before the connection broke, without hearing the end again.
  if (!window_.ends_with(last.chunks)) {
    return {StatusCode::kCorruption, "a snapshot is confirmed that was not sent to its end"};
  }
  return Status::ok();
}

void OutgoingSnapshot::on_end(const Status& status) {
  const StatusCode code =
      status.code() == StatusCode::kIoError ? StatusCode::kUnavailable : status.code();
  lost(Status(code, "node " + to_string(to_) + ": " + status.message()));
}

void OutgoingSnapshot::check_silence() {
  const int64_t most_ns = context_->options.snapshot_silence_max_ns;
  if (context_->now() - progress_at_ >= most_ns) {
    MR_COVERAGE("snapshot stream silent at the sender");
    return lost(Status(StatusCode::kUnavailable,
                       "node " + to_string(to_) + " stopped receiving the snapshot"));
  }
  if (pace_.too_slow(context_->now())) {
    return finish(
        Status(StatusCode::kUnavailable,
               "node " + to_string(to_) + " receives the snapshot too slowly: less than " +
                   std::to_string(limits::kSnapshotRateMin / limits::kKiB) + " KiB a second"));
  }
  silence_timer_.set(context_->now() + most_ns / 2, weak_from_this(), [this] { check_silence(); });
}

void OutgoingSnapshot::close() {
  const Done dropped = std::exchange(done_, nullptr);
  hang_up();
}

void OutgoingSnapshot::finish(const Status& status) {
  if (!done_) return;
  Done done = std::exchange(done_, nullptr);
  hang_up();
  // The source may hold memory or files.
  window_.release_source();
  done(*this, status);
}

}  // namespace multiraft::transport

#include "transport/snapshot/incoming_snapshot.h"

#include <utility>

#include "base/assert.h"
#include "base/coverage.h"

namespace multiraft::transport {

IncomingSnapshot::IncomingSnapshot(std::shared_ptr<Context> context, NodeId from,
                                   wire::SnapshotHeader header,
                                   Callback<void(IncomingSnapshot&)> on_expired)
    : context_(std::move(context)),
      from_(from),
      header_(std::move(header)),
      on_expired_(std::move(on_expired)),
      expiry_(*context_->options.snapshot_executor) {}

void IncomingSnapshot::attach(Listener& listener) {
  expiry_.cancel();
  Listener* former = std::exchange(listener_, &listener);
  if (former) {
    // The sender has noticed the broken connection before this node did.
    MR_COVERAGE("snapshot stream: new connection before the old one ended");
    former->on_snapshot_taken_over();
  }
  if (std::exchange(asked_, true)) return;
  context_->options.snapshot_receiver->on_snapshot(
      from_, header_, if_alive(weak_from_this(), [this](Result<std::unique_ptr<ChunkSink>> sink) {
        accepted(std::move(sink));
      }));
}

void IncomingSnapshot::accepted(Result<std::unique_ptr<ChunkSink>> sink) {
  if (phase_ != Phase::kAsking) return;
  if (!sink) {
    context_->snapshot_counters.snapshots_refused.add();
    return done(sink.status());
  }
  sink_ = std::move(*sink);
  phase_ = Phase::kTaking;
  if (listener_) listener_->on_snapshot_progress();
}

void IncomingSnapshot::detach(Listener& listener) {
  if (listener_ != &listener) return;
  listener_ = nullptr;
  expire_later();
}

void IncomingSnapshot::expire_later() {
  const int64_t resume_ns = unpacker_.totals().resume_ns(context_->options.snapshot_resume_max_ns);
  expiry_.set(context_->now() + resume_ns, weak_from_this(), [this] {
    // The caller of finish() still gets its answer.
    if (phase_ == Phase::kFinishing) return expire_later();
    if (phase_ == Phase::kTaking) {
      MR_COVERAGE("snapshot stream: never continued");
      context_->snapshot_counters.snapshots_abandoned.add();
    }
    on_expired_(*this);
  });
}

Status IncomingSnapshot::take(const wire::SnapshotChunk& chunk) {
  MR_ASSERT(phase_ == Phase::kTaking);
  const Result<std::string_view> content = unpacker_.unpack(chunk);
  if (!content) return content.status();
  MR_RETURN_IF_ERROR(sink_->append(*content));
  context_->snapshot_counters.snapshot_bytes_received.add(content->size());
  return Status::ok();
}

Status IncomingSnapshot::finish(const wire::SnapshotEnd& end) {
  MR_ASSERT(phase_ == Phase::kTaking);
  MR_RETURN_IF_ERROR(unpacker_.check(end));
  phase_ = Phase::kFinishing;
  const std::unique_ptr<ChunkSink> sink = std::move(sink_);
  sink->finish(if_alive(weak_from_this(), [this](Status status) {
    if (phase_ != Phase::kFinishing) return;
    if (!status) context_->snapshot_counters.snapshots_abandoned.add();
    done(status);
  }));
  return Status::ok();
}

void IncomingSnapshot::fail(const Status& why) {
  if (phase_ == Phase::kDone) return;
  context_->snapshot_counters.snapshots_abandoned.add();
  phase_ = Phase::kDone;
  outcome_ = why;
  sink_.reset();
}

void IncomingSnapshot::done(const Status& outcome) {
  phase_ = Phase::kDone;
  outcome_ = outcome;
  sink_.reset();
  if (listener_) listener_->on_snapshot_progress();
}

void IncomingSnapshot::close() {
  phase_ = Phase::kDone;
  listener_ = nullptr;
  sink_.reset();
  expiry_.cancel();
}

}  // namespace multiraft::transport

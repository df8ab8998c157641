// Snapshots that a worker's replicas send, save and install. The slow part runs on other threads.

#include <atomic>
#include <memory>
#include <utility>

#include "base/coverage.h"
#include "base/limits.h"
#include "host/worker/worker.h"

namespace multiraft::host {
namespace {

/// Reads a state machine's snapshot for the transport, on the snapshot thread.
class ReaderSource final : public transport::ChunkSource {
 public:
  explicit ReaderSource(std::unique_ptr<SnapshotReader> reader) : reader_(std::move(reader)) {}
  Status next(size_t bytes_target, std::string& chunk) override {
    return reader_->next(bytes_target, chunk);
  }

 private:
  std::unique_ptr<SnapshotReader> reader_;
};

/// Counts the bytes that are read.
class CountingReader final : public SnapshotReader {
 public:
  CountingReader(std::unique_ptr<SnapshotReader> inner,
                 std::shared_ptr<std::atomic<uint64_t>> bytes)
      : inner_(std::move(inner)), bytes_(std::move(bytes)) {}
  LogIndex applied_index() const override { return inner_->applied_index(); }
  Term applied_term() const override { return inner_->applied_term(); }
  Status next(size_t bytes_target, std::string& chunk) override {
    MR_RETURN_IF_ERROR(inner_->next(bytes_target, chunk));
    *bytes_ += chunk.size();
    return Status::ok();
  }

 private:
  const std::unique_ptr<SnapshotReader> inner_;
  const std::shared_ptr<std::atomic<uint64_t>> bytes_;
};

}  // namespace

bool Worker::may_send_snapshot() const {
  return node_.snapshots_sending().load(std::memory_order_relaxed) < limits::kSnapshotsSendingMax;
}

void Worker::request_flush(StateMachineEngine& engine) {
  if (node_.flushes().take(engine, now(), disk_low())) engine.request_flush();
}

void Worker::send_snapshot(Replica& group, const raft::Message& message, uint64_t stream,
                           std::unique_ptr<SnapshotReader> reader) {
  ++node_.snapshots_sending();
  const wire::SnapshotHeader header{group.id(),   message.from, message.to,
                                    message.term, stream,       *message.snapshot};
  node_.transport().send_snapshot(
      message.to.node(), header, std::make_unique<ReaderSource>(std::move(reader)), executor_,
      [this, watch = lifetime_.watch(), header](Status status) {
        if (watch.ended() || closed_) return;
        --node_.snapshots_sending();
        // A member that already has the whole snapshot continues with the log.
        const bool taken = status || status.code() == StatusCode::kAlreadyExists;
        if (status) ++counts_.sums.snapshots_sent;
        if (!taken) {
          core_log_.warn_once("snapshot of group " + to_string(header.group) + " to node " +
                              to_string(header.to.node()) + " failed: " + status.message());
        }
        if (Replica* self = find(header.group, header.from)) {
          self->snapshot_sent(header.to, header.stream, taken ? Status::ok() : status);
        }
      });
}

void Worker::save_state(GroupId group, ReplicaId replica, const raft::Snapshot& position,
                        std::unique_ptr<SnapshotReader> reader) {
  auto bytes = std::make_shared<std::atomic<uint64_t>>(0);
  node_.snapshots().save_state(
      group, replica, position, std::make_unique<CountingReader>(std::move(reader), bytes),
      [this, watch = lifetime_.watch(), id = group, replica, index = position.index,
       bytes](Status status) {
        executor_.post([this, watch, id, replica, index, bytes, status = std::move(status)] {
          if (watch.ended() || closed_) return;
          if (!status && status.code() != StatusCode::kNoSpace) {
            fatal(status);
          } else if (Replica* self = find(id, replica)) {
            self->state_saved(index, status.is_ok(), *bytes);
          }
        });
      });
}

void Worker::install_received(Replica& group, std::unique_ptr<SnapshotWriter> writer,
                              Callback<void(Replica&, const Status&)> done) {
  node_.snapshots().install_received(
      group.id(), std::move(writer),
      [this, watch = lifetime_.watch(), id = group.id(), replica = group.replica(),
       done = std::move(done)](Status status) mutable {
        executor_.post([this, watch, id, replica, done = std::move(done),
                        status = std::move(status)]() mutable {
          if (watch.ended() || closed_) return;
          if (Replica* self = find(id, replica)) done(*self, status);
        });
      });
}

void Worker::restart_from_disk(Replica& replica) {
  executor_.post([this, watch = lifetime_.watch(), group = replica.id(), id = replica.replica()] {
    if (watch.ended() || closed_ || !find(group, id)) return;
    auto restarted = Replica::restart_from_disk(remove(group));
    if (!restarted) return fatal(restarted.status());
    add(std::move(*restarted));
    schedule_.turn_soon();
  });
}

Result<SnapshotStore::Destination> Worker::admit_snapshot(const wire::SnapshotHeader& header) {
  Replica* wanted = closed_ ? nullptr : find(header.group, header.to);
  if (!wanted) return Status(StatusCode::kNotFound, "this node has no such replica");
  if (disk_.stalled()) return Status(StatusCode::kUnavailable, disk_stall_message());
  MR_RETURN_IF_ERROR(wanted->judge_snapshot(header.term, header.snapshot));
  StateMachine& state_machine = wanted->state_machine();
  auto writer = state_machine.restore(header.snapshot.index, header.snapshot.term);
  if (!writer) return writer.status();
  wanted->expect_snapshot(header.stream);
  return SnapshotStore::Destination{std::move(*writer), state_machine.in_memory()};
}

Status Worker::snapshot_arrived(const wire::SnapshotHeader& header,
                                std::unique_ptr<SnapshotWriter> writer) {
  Replica* wanted = closed_ ? nullptr : find(header.group, header.to);
  if (!wanted) return {StatusCode::kNotFound, "this node has no such replica"};
  if (!wanted->expects_snapshot(header.stream)) {
    MR_COVERAGE("snapshot arrives for a replica that a split has filled");
    return {StatusCode::kConflict, "the replica has got its state in another way"};
  }
  raft::Message message;
  message.type = raft::MessageType::kSnap;
  message.from = header.from;
  message.to = header.to;
  message.term = header.term;
  message.snapshot = std::make_shared<raft::Snapshot>(header.snapshot);
  return wanted->snapshot_received(std::move(message), std::move(writer));
}

}  // namespace multiraft::host

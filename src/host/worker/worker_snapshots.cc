// Snapshots that a worker's replicas send, save and install. The slow part runs on other threads.

#include <atomic>
#include <memory>
#include <utility>

#include "base/coverage.h"
#include "base/limits.h"
#include "base/small_limits.h"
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

}  // namespace

bool Worker::may_send_snapshot() const {
  return node_.snapshots_sending.load(std::memory_order_relaxed) <
         limit_of("snapshots sent", limits::kSnapshotsSendingMax);
}

void Worker::request_flush(StateMachineEngine& engine) {
  const bool is_due = node_.flushes.take(engine, now(), disk_low());
  if (log_trimmer_.take_urgent_flush() || is_due) engine.request_flush();
}

void Worker::send_snapshot(Replica& group, const raft::Message& message, uint64_t stream,
                           std::unique_ptr<SnapshotReader> reader) {
  ++node_.snapshots_sending;
  const wire::SnapshotHeader header{group.id(),   message.from, message.to,
                                    message.term, stream,       *message.snapshot};
  node_.transport->send_snapshot(
      message.to.node(), header, std::make_unique<ReaderSource>(std::move(reader)), executor_,
      [this, watch = open_.watch(), header](Status status) {
        if (watch.ended()) return;
        --node_.snapshots_sending;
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
  auto saved = [this, group, replica, index = position.index](const Status& status,
                                                              uint64_t bytes) {
    if (!status && status.code() != StatusCode::kNoSpace) return fatal(status);
    if (Replica* self = find(group, replica)) self->state_saved(index, status.is_ok(), bytes);
  };
  node_.snapshots->save_state(group, replica, position, std::move(reader), posted_here(saved));
}

void Worker::save_first_state(GroupId group, ReplicaId id, const raft::Snapshot& position,
                              StateMachine& state, Step next, Step again) {
  auto reader = state.snapshot();
  if (!reader) return fatal(reader.status());
  auto saved = [this, group, next, again](const Status& status, uint64_t /*bytes*/) {
    if (status) return (this->*next)(group);
    if (status.code() != StatusCode::kNoSpace) return fatal(status);
    after(StateSaver::kPauseNs, group, again);
  };
  node_.snapshots->save_state(group, id, position, std::move(*reader), posted_here(saved));
}

void Worker::install_received(Replica& group, std::unique_ptr<SnapshotWriter> writer,
                              Callback<void(Replica&, const Status&)> done) {
  auto installed = [this, id = group.id(), replica = group.replica(),
                    done = std::move(done)](const Status& status) mutable {
    if (Replica* self = find(id, replica)) done(*self, status);
  };
  node_.snapshots->install_received(group.id(), std::move(writer),
                                    posted_here(std::move(installed)));
}

void Worker::restart_from_disk(Replica& replica) {
  executor_.post(if_alive(open_, [this, group = replica.id(), id = replica.replica()] {
    if (!find(group, id)) return;
    auto restarted = Replica::restart_from_disk(remove(group));
    if (!restarted) return fatal(restarted.status());
    add(std::move(*restarted));
    schedule_.turn_soon();
  }));
}

Result<SnapshotStore::Destination> Worker::admit_snapshot(const wire::SnapshotHeader& header) {
  Replica* wanted = closed() ? nullptr : find(header.group, header.to);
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
  Replica* wanted = closed() ? nullptr : find(header.group, header.to);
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

#include "transport/snapshot/snapshot_streams.h"

#include <algorithm>
#include <utility>

#include "base/coverage.h"

namespace multiraft::transport {
namespace {

/// The host limits how many snapshots are received at a time. This limits how many may ask, or wait
/// for their turn.
constexpr size_t kTakingMax = 7 * limits::kSnapshotsReceivingMax;
static_assert(kTakingMax < limits::kSnapshotStreamsMax);

}  // namespace

void SnapshotStreams::send(NodeId to, const env::Address& address, wire::SnapshotHeader header,
                           std::unique_ptr<ChunkSource> source, Done done) {
  if (closed_) return done(Status(StatusCode::kCancelled, "this node is shutting down"));
  if (header.stream == 0) header.stream = context_->env.random_u64();
  auto sender = std::make_shared<OutgoingSnapshot>(
      context_, throttle_, to, address, std::move(header), std::move(source),
      [this](OutgoingSnapshot& finished, Status status) {
        auto sending = sending_.remove(&finished);
        count();
        if (sending) sending->done(std::move(status));
      });
  sending_.add(sender.get(), Sending{sender, std::move(done)});
  count();
  sender->start();
}

void SnapshotStreams::adopt(const wire::Hello& hello, std::unique_ptr<env::Stream> stream) {
  if (closed_) return;
  auto connection = std::make_shared<SnapshotReceiveConnection>(
      context_, hello.node, std::move(stream),
      [this, from = hello.node](const wire::SnapshotHeader& header) {
        return snapshot_of(from, header);
      },
      [this](SnapshotReceiveConnection& gone) {
        receive_connections_.remove(&gone);
        count();
      });
  const bool full = receive_connections_.size() >= kTakingMax;
  receive_connections_.add(connection.get(), connection);
  if (!full) {
    connection->start();
  } else {
    MR_COVERAGE("too many snapshot streams");
    connection->refuse(
        {StatusCode::kOverloaded, "too many snapshots are already arriving at this node"});
  }
}

Result<std::shared_ptr<IncomingSnapshot>> SnapshotStreams::snapshot_of(
    NodeId from, const wire::SnapshotHeader& header) {
  for (const auto& snapshot : arriving_) {
    if (snapshot->from() == from && snapshot->header() == header) return snapshot;
  }
  // If a sender starts again, its earlier snapshot to the same replica is obsolete.
  std::erase_if(arriving_, [&](const std::shared_ptr<IncomingSnapshot>& old) {
    if (old->from() != from || old->has_connection() || old->header().group != header.group ||
        old->header().to != header.to || old->phase() == IncomingSnapshot::Phase::kFinishing) {
      return false;
    }
    old->fail(Status(StatusCode::kCancelled, "another snapshot replaced it"));
    old->close();
    return true;
  });
  if (!make_room()) {
    return Status(StatusCode::kOverloaded, "too many snapshots are already arriving at this node");
  }
  auto snapshot = std::make_shared<IncomingSnapshot>(
      context_, from, header, [this](IncomingSnapshot& expired) { erase(expired); });
  arriving_.push_back(snapshot);
  count();
  return snapshot;
}

bool SnapshotStreams::make_room() {
  if (arriving_.size() < limits::kSnapshotStreamsMax) return true;
  using Phase = IncomingSnapshot::Phase;
  for (const Phase phase : {Phase::kDone, Phase::kTaking}) {
    auto oldest = std::find_if(arriving_.begin(), arriving_.end(), [&](const auto& snapshot) {
      return snapshot->phase() == phase && !snapshot->has_connection();
    });
    if (oldest == arriving_.end()) continue;
    MR_COVERAGE("snapshot stream forgotten to make room");
    (*oldest)->fail(
        Status(StatusCode::kOverloaded, "too many snapshots are arriving at this node"));
    (*oldest)->close();
    arriving_.erase(oldest);
    return true;
  }
  return false;
}

void SnapshotStreams::erase(IncomingSnapshot& snapshot) {
  snapshot.close();
  std::erase_if(arriving_, [&](const auto& candidate) { return candidate.get() == &snapshot; });
  count();
}

void SnapshotStreams::count() {
  const auto unfinished = std::count_if(
      arriving_.begin(), arriving_.end(),
      [](const auto& snapshot) { return snapshot->phase() != IncomingSnapshot::Phase::kDone; });
  context_->snapshot_counters.snapshots_sending.set(sending_.size());
  context_->snapshot_counters.snapshots_receiving.set(static_cast<uint64_t>(unfinished));
}

void SnapshotStreams::close() {
  closed_ = true;
  for (auto& [number, sending] : sending_.remove_all()) {
    sending.sender->close();
    sending.done(Status(StatusCode::kCancelled, "this node is shutting down"));
  }
  for (auto& [number, connection] : receive_connections_.remove_all()) connection->close();
  for (const auto& snapshot : std::exchange(arriving_, {})) snapshot->close();
  count();
}

}  // namespace multiraft::transport

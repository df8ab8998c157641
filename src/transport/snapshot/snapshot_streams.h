#pragma once
// All snapshots that are being sent or received.

#include <memory>
#include <vector>

#include "env/network.h"
#include "transport/connection/open_set.h"
#include "transport/context.h"
#include "transport/snapshot/incoming_snapshot.h"
#include "transport/snapshot/outgoing_snapshot.h"
#include "transport/snapshot/snapshot_receive_connection.h"
#include "transport/snapshot/snapshot_throttle.h"
#include "wire/handshake.h"

namespace multiraft::transport {

/// On the snapshot thread.
class SnapshotStreams final : public std::enable_shared_from_this<SnapshotStreams> {
 public:
  using Done = Callback<void(Status)>;

  explicit SnapshotStreams(std::shared_ptr<Context> context)
      : context_(std::move(context)), throttle_(context_->options.snapshot_bytes_per_second) {}

  /// If header.stream is 0 it gets a random number. `done` is always called, on this thread; with
  /// kCancelled after close().
  void send(NodeId to, const env::Address& address, wire::SnapshotHeader header,
            std::unique_ptr<ChunkSource> source, Done done);
  void adopt(const wire::Hello& hello, std::unique_ptr<env::Stream> stream);
  void close();

 private:
  struct Sending {
    std::shared_ptr<OutgoingSnapshot> sender;
    Done done;
  };

  Result<std::shared_ptr<IncomingSnapshot>> snapshot_of(NodeId from,
                                                        const wire::SnapshotHeader& header);
  bool make_room();
  void erase(IncomingSnapshot& snapshot);
  void count();

  const std::shared_ptr<Context> context_;
  SnapshotThrottle throttle_;
  OpenSet<OutgoingSnapshot, Sending> sending_;
  OpenSet<SnapshotReceiveConnection> receive_connections_;
  /// Oldest first. Includes those without a connection, and finished ones whose result is kept.
  std::vector<std::shared_ptr<IncomingSnapshot>> arriving_;
  bool closed_ = false;
};

}  // namespace multiraft::transport

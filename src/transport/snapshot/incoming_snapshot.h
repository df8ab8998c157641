#pragma once
// A snapshot that arrives from another node, over one connection or several, one after the other.

#include <memory>

#include "transport/context.h"
#include "transport/snapshot/chunk_codec.h"
#include "transport/timer.h"
#include "wire/messages.h"

namespace multiraft::transport {

/// On the snapshot thread. A SnapshotReceiveConnection handles a single connection. The data that
/// has arrived is kept here and survives the connection:
///
///   asking --accepted--> taking --end--> finishing --> done
///      \______________ refusal, error ________________/^
///
/// Without a connection it is kept for ChunkTotals::resume_ns(), then discarded. The result is kept
/// for the same time after the end, for a sender that has not received it.
class IncomingSnapshot final : public std::enable_shared_from_this<IncomingSnapshot> {
 public:
  enum class Phase : uint8_t { kAsking, kTaking, kFinishing, kDone };

  /// The current connection.
  class Listener {
   public:
    virtual ~Listener() = default;
    /// The phase changed without a call from the connection.
    virtual void on_snapshot_progress() = 0;
    /// Another connection has replaced this one.
    virtual void on_snapshot_taken_over() = 0;
  };

  IncomingSnapshot(std::shared_ptr<Context> context, NodeId from, wire::SnapshotHeader header,
                   Callback<void(IncomingSnapshot&)> on_expired);

  const wire::SnapshotHeader& header() const { return header_; }
  NodeId from() const { return from_; }
  Phase phase() const { return phase_; }
  /// Valid once done.
  const Status& outcome() const { return outcome_; }
  uint64_t chunks() const { return unpacker_.totals().chunks; }
  bool has_connection() const { return listener_ != nullptr; }

  /// Attaches a connection. The first one asks the receiver whether it wants the snapshot.
  void attach(Listener& listener);
  /// The connection is gone. No effect if another one has replaced it.
  void detach(Listener& listener);

  Status take(const wire::SnapshotChunk& chunk);
  Status finish(const wire::SnapshotEnd& end);
  /// Ends the snapshot with an error and discards its data.
  void fail(const Status& why);
  /// Discards everything without calling anybody.
  void close();

 private:
  void accepted(Result<std::unique_ptr<ChunkSink>> sink);
  void done(const Status& outcome);
  void expire_later();

  const std::shared_ptr<Context> context_;
  const NodeId from_;
  const wire::SnapshotHeader header_;
  Callback<void(IncomingSnapshot&)> on_expired_;
  Phase phase_ = Phase::kAsking;
  bool asked_ = false;
  Listener* listener_ = nullptr;
  std::unique_ptr<ChunkSink> sink_;  ///< Exists in phase `taking`.
  ChunkUnpacker unpacker_;
  Status outcome_;
  Timer expiry_;
};

}  // namespace multiraft::transport

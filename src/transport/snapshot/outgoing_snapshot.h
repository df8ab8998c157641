#pragma once
// Sends one snapshot to another node.

#include <memory>
#include <string>

#include "base/backoff.h"
#include "env/network.h"
#include "transport/connection/connector.h"
#include "transport/connection/frame_reader.h"
#include "transport/context.h"
#include "transport/snapshot/chunk_window.h"
#include "transport/snapshot/receiver_pace.h"
#include "transport/snapshot/snapshot_throttle.h"
#include "transport/timer.h"

namespace multiraft::transport {

/// On the snapshot thread. Handles one chunk at a time, so that several streams can share the
/// thread. Stays a few chunks ahead of the acknowledgements, and below the rate limit.
///
///   connect -> header -> ack -> chunk, chunk, ... <- acks -> end -> last ack -> done
///    ^___________________________ broken ______________________|
///
/// Unacknowledged chunks are kept. After a break another connection continues with exactly the
/// chunk that the receiver needs next. A stream that broke before it was accepted is not tried
/// again.
class OutgoingSnapshot final : public FrameReader::Handler,
                               public std::enable_shared_from_this<OutgoingSnapshot> {
 public:
  using Done = Callback<void(OutgoingSnapshot&, Status)>;

  /// `done` is the last call, made once unless close() comes first. `throttle` must outlive this.
  OutgoingSnapshot(std::shared_ptr<Context> context, SnapshotThrottle& throttle, NodeId to,
                   env::Address address, wire::SnapshotHeader header,
                   std::unique_ptr<ChunkSource> source, Done done);

  void start() { connect(); }
  void close();

  // -- FrameReader::Handler
  bool on_frame(const wire::FrameHeader& header, SharedBytes payload) override;
  void on_end(const Status& status) override;

 private:
  void connect();
  void begin(Connection connection);
  void go_on();
  void send_next();
  void write(std::string_view head, std::string_view data);
  Status take_ack(const wire::SnapshotAck& ack);
  Status judge(const wire::SnapshotAck& last) const;
  void note_pace();
  void check_silence();
  /// The connection broke: tries another one, or ends with `why`.
  void lost(const Status& why);
  void hang_up();
  void finish(const Status& status);

  const std::shared_ptr<Context> context_;
  env::Executor& executor_;
  Counters& counters_;
  SnapshotThrottle& throttle_;
  const NodeId to_;
  const env::Address address_;
  const wire::SnapshotHeader header_;
  ChunkWindow window_;
  Done done_;
  bool ever_accepted_ = false;

  // -- The current connection.
  std::shared_ptr<Connector> connector_;
  std::unique_ptr<env::Stream> stream_;
  std::unique_ptr<FrameReader> reader_;
  /// The previous connection. Kept, because this code may be running in one of its callbacks.
  struct {
    std::unique_ptr<env::Stream> stream;
    std::unique_ptr<FrameReader> reader;
  } former_;
  std::string frame_;  ///< A header or an end being written.
  bool writing_ = false;
  bool accepted_ = false;
  bool end_sent_ = false;

  Timer pace_timer_;  ///< For the rate limit and for pauses between attempts.
  Timer silence_timer_;
  env::MonotonicTime progress_at_;
  ReceiverPace pace_;
  env::MonotonicTime lost_at_;                             ///< When chunks last stopped moving.
  bool moved_ = false;                                     ///< Chunks were acknowledged since then.
  Backoff backoff_{20 * env::kMillisecond, env::kSecond};  ///< Between attempts to resume.
};

}  // namespace multiraft::transport

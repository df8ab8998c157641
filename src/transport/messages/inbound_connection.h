#pragma once
// A connection on which a worker of another node sends batches to a worker of this one.

#include <memory>

#include "env/network.h"
#include "transport/connection/frame_reader.h"
#include "transport/connection/frame_writer.h"
#include "transport/context.h"
#include "transport/timer.h"

namespace multiraft::transport {

/// Passes the batches to the worker's receiver, and regularly reports how much has arrived.
class InboundConnection final : public FrameReader::Handler,
                                public std::enable_shared_from_this<InboundConnection> {
 public:
  /// `on_gone` is the last call, when the connection has ended by itself.
  InboundConnection(std::shared_ptr<Context> context, uint32_t worker, const wire::Hello& hello,
                    std::unique_ptr<env::Stream> stream,
                    Callback<void(InboundConnection&)> on_gone);

  void start();
  void close();

  // -- FrameReader::Handler
  bool on_frame(const wire::FrameHeader& header, SharedBytes payload) override;
  /// On a slow link, a large frame takes longer than its sender waits for an acknowledgement.
  void on_bytes() override { acknowledge_later(); }
  void on_end(const Status& status) override;

 private:
  bool on_boot_records(std::string_view payload);
  bool on_batch(SharedBytes payload);
  bool reject(const Status& why);
  void send_boots();
  void acknowledge_later();

  const std::shared_ptr<Context> context_;
  Receiver& receiver_;
  Counters& counters_;
  const NodeId from_;
  const uint64_t from_incarnation_;
  const uint32_t from_worker_;
  const uint32_t from_log_;
  uint64_t announced_boots_ = 0;                                 ///< See BootTable::changes().
  const std::shared_ptr<nodes::BootTable::Entry> sender_boots_;  ///< The other side. May be null.
  nodes::CountedConnection contact_;
  const std::unique_ptr<env::Stream> stream_;
  Callback<void(InboundConnection&)> on_gone_;
  FrameReader reader_;
  FrameWriter writer_;
  Timer ack_timer_;
  size_t acks_until_boots_ = 0;  ///< Acknowledgements that still go without boot records.
  bool open_ = true;
};

}  // namespace multiraft::transport

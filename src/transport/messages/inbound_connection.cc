#include "transport/messages/inbound_connection.h"

#include <utility>

#include "base/coverage.h"

#include "wire/batch.h"

namespace multiraft::transport {
namespace {

constexpr size_t kReadBufferBytes = 64 * limits::kKiB;
/// Acknowledgements per peer_silence_max_ns.
constexpr int64_t kAcksPerSilence = 6;
/// The average number of boot records per acknowledgement. The records of all running nodes change
/// constantly, so without a limit each node's traffic would grow with the square of their number.
constexpr size_t kBootsPerAckMax = 8;

}  // namespace

InboundConnection::InboundConnection(std::shared_ptr<Context> context, uint32_t worker,
                                     const wire::Hello& hello, std::unique_ptr<env::Stream> stream,
                                     Callback<void(InboundConnection&)> on_gone)
    : context_(std::move(context)),
      receiver_(*context_->options.receivers[worker]),
      counters_(context_->worker_counters[worker]),
      from_(hello.node),
      from_incarnation_(hello.incarnation),
      from_worker_(hello.worker),
      from_log_(hello.recovered.size() == 1 ? 0 : hello.worker),
      sender_boots_(context_->nodes.boots().find(hello.node, hello.state)),
      contact_(context_->nodes.contacts().entry(hello.node)),
      stream_(std::move(stream)),
      on_gone_(std::move(on_gone)),
      reader_(*stream_, *this, kReadBufferBytes),
      writer_(*stream_),
      ack_timer_(*context_->options.workers[worker]) {
  contact_.announce(hello.cluster_version_max);
  contact_.open(context_->now(), hello.incarnation);
}

void InboundConnection::start() {
  stream_->prioritize();
  writer_.start(weak_from_this());
  reader_.start(weak_from_this());
}

/// Sends what this node has learned about others since the last call, on its own or from third
/// nodes. Uses only one connection per pair of nodes.
void InboundConnection::send_boots() {
  if (from_worker_ != 0) return;
  const std::vector<wire::BootRecord> boots =
      context_->nodes.boots().changes(from_, announced_boots_);
  if (boots.empty()) return;
  acks_until_boots_ = (boots.size() - 1) / kBootsPerAckMax;
  writer_.send(wire::encode(boots));
}

void InboundConnection::close() {
  open_ = false;
  ack_timer_.cancel();
  contact_.close(context_->now());
  stream_->close();
}

bool InboundConnection::on_frame(const wire::FrameHeader& header, SharedBytes payload) {
  contact_.heard(context_->now());
  if (header.kind == wire::FrameKind::kBatch) return on_batch(std::move(payload));
  if (header.kind == wire::FrameKind::kBootRecords) return on_boot_records(payload);
  return reject({StatusCode::kCorruption,
                 "a " + std::string(wire::frame_kind_name(header.kind)) + " frame among batches"});
}

bool InboundConnection::on_boot_records(std::string_view payload) {
  std::vector<wire::BootRecord> boots;
  if (Status status = wire::decode(payload, boots); !status) return reject(status);
  context_->learn(from_, boots);
  // Sent only after the other side has sent its records. Otherwise this frame might arrive together
  // with the answer to the hello.
  send_boots();
  return open_;
}

bool InboundConnection::on_batch(SharedBytes payload) {
  counters_.frames_received.add();
  counters_.bytes_received.add(wire::kFrameHeaderBytes + payload.size());
  wire::BatchReader records(std::move(payload));
  uint64_t count = 0;
  wire::BatchReader::Item item;
  // The receiver may do anything except block, and may thereby close this connection.
  while (open_ && (item = records.next()) != wire::BatchReader::Item::kEnd) {
    switch (item) {
      case wire::BatchReader::Item::kMessage:
        receiver_.on_message(from_, std::move(records.message()));
        break;
      case wire::BatchReader::Item::kRequest:
        receiver_.on_request({from_, from_incarnation_}, std::move(records.request()));
        break;
      case wire::BatchReader::Item::kResponse:
        if (records.response().asker != context_->options.identity.incarnation) {
          // The previous process of this node asked. Its ids may equal ids of this process.
          MR_COVERAGE("answer to an earlier process");
          counters_.messages_dropped.add();
          break;
        }
        receiver_.on_response(from_, std::move(records.response()));
        break;
      case wire::BatchReader::Item::kPulse:
        receiver_.on_pulse(from_, records.pulse());
        break;
      case wire::BatchReader::Item::kDurable:
        if (sender_boots_) sender_boots_->note_durable(from_log_, records.durable().sequence);
        continue;
      case wire::BatchReader::Item::kMalformed:
      case wire::BatchReader::Item::kEnd:
        break;
    }
    if (item == wire::BatchReader::Item::kMalformed) break;
    ++count;
  }
  counters_.messages_received.add(count);
  receiver_.on_batch_end(from_);
  if (!records.status().is_ok()) return reject(records.status());
  return open_;
}

void InboundConnection::on_end(const Status& status) {
  // A closed or broken connection is normal; invalid data is a problem.
  if (status.code() != StatusCode::kUnavailable && status.code() != StatusCode::kIoError) {
    reject(status);
    return;
  }
  close();
  on_gone_(*this);
}

bool InboundConnection::reject(const Status& why) {
  counters_.frames_rejected.add();
  context_->env.event_log().warn("connection closed over invalid data",
                                 {{"node", to_string(from_)},
                                  {"address", stream_->remote_address()},
                                  {"reason", why.message()}});
  close();
  on_gone_(*this);
  return false;
}

void InboundConnection::acknowledge_later() {
  if (ack_timer_.is_set()) return;
  const int64_t delay_ns = context_->options.peer_silence_max_ns / kAcksPerSilence;
  ack_timer_.set(context_->now() + delay_ns, weak_from_this(), [this] {
    // If the last answer is still being written, another one is useless.
    if (!writer_.idle()) return;
    writer_.send(wire::encode(wire::Received{reader_.bytes_read()}));
    // Also spreads how far logs are durable here, so that more than one node knows it soon.
    if (acks_until_boots_ == 0) return send_boots();
    --acks_until_boots_;
  });
}

}  // namespace multiraft::transport

// This file is long because reading, writing and draining all act on one nghttp2 session, whose
// callbacks share the state of its streams.

#include "grpc/connection.h"

#include <nghttp2/nghttp2.h>

#include <algorithm>
#include <array>
#include <map>
#include <string>
#include <utility>
#include <vector>

#include "base/assert.h"
#include "base/lifetime.h"
#include "grpc/request_head.h"
#include "grpc/stall_detector.h"

namespace multiraft::grpc {
namespace {

constexpr uint32_t kStreamWindowBytes = 256 * 1024;
constexpr int32_t kConnectionWindowBytes = 4 << 20;
constexpr size_t kSmallReadBytes = 4 * 1024;
constexpr size_t kLargeReadBytes = 64 * 1024;
constexpr size_t kSmallWriteBytes = 8 * 1024;
constexpr size_t kLargeWriteBytes = 256 * 1024;
constexpr size_t kFrameHeadBytes = 9;
/// With more frames waiting for a client that does not read, nothing more is read from it.
constexpr size_t kQueuedFramesMax = 1024;
/// How long a drained connection waits for its client to close it. If we closed first, frames that
/// are still on their way would cause a TCP reset, and the client could lose its last responses.
constexpr int64_t kDrainLingerNs = 500 * env::kMillisecond;

std::string_view text_of(const uint8_t* bytes, size_t size) {
  return {reinterpret_cast<const char*>(bytes), size};
}

/// `name` is static text. nghttp2 copies the value.
nghttp2_nv field(std::string_view name, std::string_view value) {
  const auto bytes = [](std::string_view text) {
    return reinterpret_cast<uint8_t*>(const_cast<char*>(text.data()));
  };
  return {bytes(name), bytes(value), name.size(), value.size(), NGHTTP2_NV_FLAG_NO_COPY_NAME};
}

std::string percent_encoded(std::string_view text) {
  std::string encoded;
  for (size_t i = 0; i < text.size(); ++i) {
    const auto byte = static_cast<uint8_t>(text[i]);
    const bool is_outer_space = byte == ' ' && (i == 0 || i + 1 == text.size());
    if (byte >= ' ' && byte <= '~' && byte != '%' && !is_outer_space) {
      encoded.push_back(text[i]);
    } else {
      encoded.append({'%', "0123456789ABCDEF"[byte >> 4], "0123456789ABCDEF"[byte & 15]});
    }
  }
  return encoded;
}

/// nghttp2's callbacks only take notes. Handlers run afterwards, in attend(), so they may do
/// anything, even close the connection.
class Http2Connection final : public Connection,
                              public std::enable_shared_from_this<Http2Connection> {
 public:
  Http2Connection(CallContext context, std::unique_ptr<env::Stream> stream, DrainRule drain_rule)
      : context_(std::move(context)),
        drain_rule_(drain_rule),
        read_memory_(context_.account.memory()),
        write_memory_(context_.account.memory()),
        socket_(std::move(stream)) {}

  void start(std::string_view first, Task on_closed) override {
    const auto self = shared_from_this();
    on_closed_ = std::move(on_closed);
    open_session();
    take_input(first);
  }

  void close(std::string_view text) override {
    if (std::exchange(is_closed_, true)) return;
    const auto self = shared_from_this();
    if (session_ && !is_writing_ && !is_broken_) say_goodbye(text);
    socket_->close();
    if (stall_timer_ != 0) context_.executor.cancel(std::exchange(stall_timer_, 0));
    session_.reset();
    for (auto& [id, stream] : std::exchange(streams_, {})) stream.call->release();
    if (on_closed_) std::exchange(on_closed_, nullptr)();
  }

  void drain() override {
    if (is_closed_ || phase_ != Phase::kServing) return;
    phase_ = Phase::kGoAwayDue;
    for (auto& [id, stream] : streams_) end_if_open_ended(*stream.call);
    schedule();
  }

 private:
  enum class Phase : uint8_t { kServing, kGoAwayDue, kDraining, kLingering };

  struct Stream {
    std::shared_ptr<ServedCall> call;
    RequestHead head;
    uint64_t body_bytes = 0;
    size_t withheld_bytes = 0;  ///< Received, but not yet returned to the client's window.
    StallDetector stall;
    bool has_head = false;
    bool is_half_closed = false;
    bool is_answered = false;  ///< The head of the answer is submitted.
    bool is_deferred = false;  ///< nghttp2 waits to be told of more output.
    bool is_reset = false;
    bool is_dropped = false;  ///< It was reset because its client does not read.
    bool is_gone = false;     ///< nghttp2 has forgotten it.
  };

  // -- The session.

  static Http2Connection& of(void* self) { return *static_cast<Http2Connection*>(self); }

  static void set_callbacks(nghttp2_session_callbacks* callbacks) {
    nghttp2_session_callbacks_set_on_begin_headers_callback(
        callbacks, [](nghttp2_session*, const nghttp2_frame* frame, void* self) {
          if (frame->headers.cat == NGHTTP2_HCAT_REQUEST) of(self).add_stream(frame->hd.stream_id);
          return 0;
        });
    nghttp2_session_callbacks_set_on_header_callback(
        callbacks, [](nghttp2_session*, const nghttp2_frame* frame, const uint8_t* name,
                      size_t name_size, const uint8_t* value, size_t size, uint8_t, void* self) {
          of(self).on_field(frame->hd.stream_id, text_of(name, name_size), text_of(value, size));
          return 0;
        });
    nghttp2_session_callbacks_set_on_data_chunk_recv_callback(
        callbacks,
        [](nghttp2_session*, uint8_t, int32_t id, const uint8_t* bytes, size_t size, void* self) {
          of(self).on_data(id, text_of(bytes, size));
          return 0;
        });
    nghttp2_session_callbacks_set_on_frame_recv_callback(
        callbacks, [](nghttp2_session*, const nghttp2_frame* frame, void* self) {
          of(self).on_frame_received(*frame);
          return 0;
        });
    nghttp2_session_callbacks_set_on_frame_send_callback(
        callbacks, [](nghttp2_session*, const nghttp2_frame* frame, void* self) {
          of(self).on_frame_sent(frame->hd);
          return 0;
        });
    nghttp2_session_callbacks_set_on_stream_close_callback(
        callbacks, [](nghttp2_session*, int32_t id, uint32_t, void* self) {
          of(self).on_stream_closed(id);
          return 0;
        });
    nghttp2_session_callbacks_set_send_data_callback(
        callbacks,
        [](nghttp2_session*, nghttp2_frame*, const uint8_t* head, size_t size,
           nghttp2_data_source* source, void* self) -> int {
          Http2Connection& connection = of(self);
          connection.output_.append(text_of(head, kFrameHeadBytes));
          static_cast<Stream*>(source->ptr)->call->take_bytes(size, connection.output_);
          return connection.has_output_space() ? 0 : NGHTTP2_ERR_PAUSE;
        });
  }

  void open_session() {
    nghttp2_session_callbacks* callbacks = nullptr;
    nghttp2_option* options = nullptr;
    nghttp2_session* session = nullptr;
    const bool has_settings =
        nghttp2_session_callbacks_new(&callbacks) == 0 && nghttp2_option_new(&options) == 0;
    MR_ASSERT_MSG(has_settings, "nghttp2 has no memory");
    set_callbacks(callbacks);
    nghttp2_option_set_no_auto_window_update(options, 1);
    nghttp2_option_set_no_closed_streams(options, 1);
    // RequestHead checks the fields instead.
    nghttp2_option_set_no_http_messaging(options, 1);
    // Every ping is answered. The queue is limited by not reading.
    nghttp2_option_set_max_outbound_ack(options, kQueuedFramesMax + kLargeReadBytes);
    // A client may cancel all its calls at once. By default that would end the connection.
    nghttp2_option_set_stream_reset_rate_limit(options, 4 * kStreamsPerConnectionMax,
                                               kStreamsPerConnectionMax);
#if NGHTTP2_VERSION_NUM >= 0x014300
    // nghttp2 counts data for a closed stream as suspicious, but each refused call can cause that.
    nghttp2_option_set_glitch_rate_limit(options, 100 * kStreamsPerConnectionMax,
                                         100 * kStreamsPerConnectionMax);
#endif
    const int error = nghttp2_session_server_new2(&session, callbacks, this, options);
    MR_ASSERT_MSG(error == 0, "nghttp2 has no memory");
    nghttp2_option_del(options);
    nghttp2_session_callbacks_del(callbacks);
    session_.reset(session);
    const std::array<nghttp2_settings_entry, 3> settings{
        {{NGHTTP2_SETTINGS_MAX_CONCURRENT_STREAMS, kStreamsPerConnectionMax},
         {NGHTTP2_SETTINGS_NO_RFC7540_PRIORITIES, 1},
         {NGHTTP2_SETTINGS_INITIAL_WINDOW_SIZE, kStreamWindowBytes}}};
    nghttp2_submit_settings(session, NGHTTP2_FLAG_NONE, settings.data(), settings.size());
    nghttp2_session_set_local_window_size(session, NGHTTP2_FLAG_NONE, 0, kConnectionWindowBytes);
  }

  void fail() {
    is_broken_ = true;
    close({});
  }

  void say_goodbye(std::string_view text) {
    for (auto& [id, stream] : streams_) {
      stream.call->finish(Code::kUnavailable, text);
      if (stream.has_head && !stream.is_gone) answer(id, stream);
    }
    gather();
    nghttp2_session_terminate_session(session_.get(), NGHTTP2_NO_ERROR);
    gather();
    const std::string_view bytes = output_;
    socket_->write({&bytes, 1}, [](const Status&) {});
  }

  // -- Draining.

  void end_if_open_ended(ServedCall& call) const {
    if (drain_rule_.is_open_ended(call.method())) call.finish(Code::kUnavailable, drain_rule_.text);
  }

  /// Returns false if the session has failed.
  bool gather_goaway() {
    phase_ = Phase::kDraining;
    return nghttp2_submit_goaway(session_.get(), NGHTTP2_FLAG_NONE, last_stream_, NGHTTP2_NO_ERROR,
                                 nullptr, 0) == 0 &&
           gather();
  }

  void linger() {
    if (phase_ != Phase::kDraining) return;
    phase_ = Phase::kLingering;
    context_.executor.run_at(context_.clock.now() + kDrainLingerNs,
                             if_alive(weak_from_this(), [this] { fail(); }));
  }

  // -- Reading.

  void read_more() {
    if (is_closed_ || is_reading_ ||
        (nghttp2_session_want_read(session_.get()) == 0 && phase_ != Phase::kLingering) ||
        nghttp2_session_get_outbound_queue_size(session_.get()) > kQueuedFramesMax) {
      return;
    }
    is_reading_ = true;
    socket_->read_some(input_, if_alive(weak_from_this(), [this](const Result<size_t>& size) {
                         if (!size || *size == 0) return fail();
                         take_input_in_turn(*size);
                       }));
  }

  /// Nothing more is read meanwhile, so a tenant that has used its turn is slowed down by TCP.
  void take_input_in_turn(size_t bytes) {
    context_.scheduler.run(context_.account, admission::Size::kSmall,
                           if_alive(weak_from_this(), [this, bytes](const Status&) {
                             is_reading_ = false;
                             admission::Meter::count(bytes);
                             if (!is_closed_) take_input({input_.data(), bytes});
                           }));
  }

  void take_input(std::string_view bytes) {
    if (phase_ == Phase::kLingering) return read_more();
    const ssize_t used = nghttp2_session_mem_recv(
        session_.get(), reinterpret_cast<const uint8_t*>(bytes.data()), bytes.size());
    if (used < 0) {
      nghttp2_session_terminate_session(session_.get(), NGHTTP2_PROTOCOL_ERROR);
      return close("grpc: the client has violated HTTP/2");
    }
    fit_input_buffer(bytes.size());
    attend();
    if (is_closed_) return;
    if (nghttp2_session_want_write(session_.get()) != 0 ||
        nghttp2_session_want_read(session_.get()) == 0) {
      schedule();
    }
    read_more();
  }

  /// Only busy connections have a large buffer.
  void fit_input_buffer(size_t read_bytes) {
    if (read_bytes == input_.size() && read_memory_.resize(kLargeReadBytes)) {
      input_.resize(kLargeReadBytes);
    } else if (read_bytes < kSmallReadBytes / 8 && input_.size() > kSmallReadBytes) {
      std::vector<char>(kSmallReadBytes).swap(input_);
      read_memory_.shrink_to(0);
    }
  }

  Stream* find(int32_t id) {
    const auto found = streams_.find(id);
    return found == streams_.end() ? nullptr : &found->second;
  }

  void add_stream(int32_t id) {
    // nghttp2 accepts streams until the GOAWAY frame is written. The client retries those that the
    // frame does not cover, so serving one here could apply a write twice.
    if (phase_ >= Phase::kDraining) return;
    last_stream_ = id;
    // By default nghttp2 sends one response after the other, so a large one would delay the rest.
    const nghttp2_extpri in_turns{NGHTTP2_EXTPRI_DEFAULT_URGENCY, /*inc=*/1};
    nghttp2_session_change_extpri_stream_priority(session_.get(), id, &in_turns,
                                                  /*ignore_client_signal=*/1);
    streams_[id].call = std::make_shared<ServedCall>(context_, [this, id] { wake(id); });
  }

  void on_field(int32_t id, std::string_view name, std::string_view value) {
    Stream* stream = find(id);
    if (stream == nullptr || stream->has_head) return;
    if (name == ":path") stream->call->set_method(value);
    if (stream->head.add(name, value)) stream->call->add_metadata(name, value);
  }

  void on_data(int32_t id, std::string_view bytes) {
    // At once, so that a stream whose handler waits does not hold up the others.
    nghttp2_session_consume_connection(session_.get(), bytes.size());
    if (Stream* stream = find(id)) {
      stream->body_bytes += bytes.size();
      stream->withheld_bytes += bytes.size();
      stream->call->receive(bytes);
    }
  }

  void on_frame_received(const nghttp2_frame& frame) {
    const bool is_head = frame.hd.type == NGHTTP2_HEADERS;
    if (frame.hd.type == NGHTTP2_GOAWAY &&
        text_of(frame.goaway.opaque_data, frame.goaway.opaque_data_len) == kDrainRequest) {
      return drain();
    }
    Stream* stream = is_head || frame.hd.type == NGHTTP2_DATA ? find(frame.hd.stream_id) : nullptr;
    if (stream == nullptr) return;
    const bool is_last = (frame.hd.flags & NGHTTP2_FLAG_END_STREAM) != 0;
    if (!std::exchange(stream->has_head, true)) {
      if (const auto refusal = stream->head.refusal()) {
        stream->call->finish(Code::kInternal, refusal->text);
      }
      if (phase_ != Phase::kServing) end_if_open_ended(*stream->call);
      stream->call->open();
    } else if (is_head && !is_last) {
      stream->call->finish(Code::kInternal, "grpc: a second HEADERS frame must end the stream");
    }
    if (!stream->head.allows_body(stream->body_bytes, is_last)) {
      stream->call->finish(Code::kInternal, "grpc: the data do not match content-length");
    }
    if (is_last) {
      stream->is_half_closed = true;
      stream->call->receive_half_close();
    }
  }

  void on_stream_closed(int32_t id) {
    if (Stream* stream = find(id)) {
      stream->is_gone = true;
      wake(id);
    }
  }

  // -- Calls.

  void wake(int32_t id) {
    woken_.push_back(id);
    schedule();
  }

  /// All answers of a turn leave in one write.
  void schedule() {
    if (is_closed_ || std::exchange(is_scheduled_, true)) return;
    context_.executor.defer(if_alive(weak_from_this(), [this] {
      attend();
      write();
      attend();
      is_scheduled_ = false;
      unpacked_bytes_ = 0;
      if (is_closed_) return;
      const bool can_write = !is_writing_ && nghttp2_session_want_write(session_.get()) != 0;
      const bool owes_goaway = !is_writing_ && phase_ == Phase::kGoAwayDue;
      if (!woken_.empty() || (can_write && is_fed_) || owes_goaway) schedule();
      read_more();
    }));
  }

  void attend() {
    size_t done = 0;
    // Handlers may add to the list.
    while (done < woken_.size() && !is_closed_ && unpacked_bytes_ < kUnpackedBytesPerTurn) {
      attend_to(woken_[done++]);
    }
    woken_.erase(woken_.begin(), woken_.begin() + static_cast<ptrdiff_t>(done));
  }

  void attend_to(int32_t id) {
    Stream* stream = find(id);
    if (stream == nullptr) return;
    if (stream->is_gone) return streams_.extract(id).mapped().call->release();
    stream->call->deliver();
    if (is_closed_ || !stream->has_head) return;
    unpacked_bytes_ += stream->call->unpacked_bytes();
    if (!stream->is_half_closed && stream->withheld_bytes > 0 && stream->call->wants_input()) {
      nghttp2_session_consume_stream(session_.get(), id, std::exchange(stream->withheld_bytes, 0));
    }
    answer(id, *stream);
    is_fed_ = true;
  }

  // -- Writing.

  void answer(int32_t id, Stream& stream) {
    const ServedCall& call = *stream.call;
    if (stream.is_dropped || (call.unsent_bytes() == 0 && !call.outcome())) return;
    check_stalls_later();
    // The client does not read, so it would not see trailers either.
    if (call.is_overdue() && call.unsent_bytes() > 0) return drop(id, stream);
    // Clients report trailers within a message as an internal error, whatever their status. They
    // report a refused stream as Unavailable, and may retry it silently, so only calls without
    // effects may send a message in pieces.
    if (call.is_truncated() && call.outcome()->code == Code::kUnavailable) {
      return drop(id, stream, NGHTTP2_REFUSED_STREAM);
    }
    if (call.is_truncated() && call.is_overdue()) return drop(id, stream);
    if (std::exchange(stream.is_answered, true)) {
      if (std::exchange(stream.is_deferred, false)) nghttp2_session_resume_data(session_.get(), id);
      return;
    }
    if (call.unsent_bytes() == 0) return submit_outcome(id, stream, /*is_whole_answer=*/true);
    const std::array head{field(":status", "200"), field("content-type", "application/grpc")};
    nghttp2_data_provider body{};
    body.source.ptr = &stream;
    body.read_callback = [](nghttp2_session*, int32_t stream_id, uint8_t*, size_t size,
                            uint32_t* flags, nghttp2_data_source* source, void* self) {
      return of(self).offer_data(stream_id, *static_cast<Stream*>(source->ptr), size, *flags);
    };
    nghttp2_submit_response(session_.get(), id, head.data(), head.size(), &body);
  }

  /// How many bytes the next DATA frame has. nghttp2 asks the streams in turns.
  ssize_t offer_data(int32_t id, Stream& stream, size_t bytes_max, uint32_t& flags) {
    if (stream.is_dropped) return NGHTTP2_ERR_DEFERRED;
    const size_t unsent = stream.call->unsent_bytes();
    if (unsent <= bytes_max && stream.call->outcome()) {
      flags |= NGHTTP2_DATA_FLAG_EOF | NGHTTP2_DATA_FLAG_NO_END_STREAM;
      submit_outcome(id, stream, /*is_whole_answer=*/false);
    } else if (unsent == 0) {
      stream.is_deferred = true;
      return NGHTTP2_ERR_DEFERRED;
    }
    flags |= NGHTTP2_DATA_FLAG_NO_COPY;
    return static_cast<ssize_t>(std::min(unsent, bytes_max));
  }

  void submit_outcome(int32_t id, const Stream& stream, bool is_whole_answer) {
    const ServedCall::Outcome& outcome = *stream.call->outcome();
    const std::string code = std::to_string(static_cast<int>(outcome.code));
    const std::string text = percent_encoded(outcome.text);
    const auto refusal = stream.head.refusal();
    const std::array fields{field(":status", refusal ? refusal->http_status : "200"),
                            field("content-type", "application/grpc"), field("grpc-status", code),
                            field("grpc-message", text), field("grpc-accept-encoding", "gzip")};
    // gRPC demands the last field where an encoding is refused.
    const size_t count = outcome.code == Code::kUnimplemented ? 5 : text.empty() ? 3 : 4;
    if (is_whole_answer) {
      nghttp2_submit_response(session_.get(), id, fields.data(), count, nullptr);
    } else {
      nghttp2_submit_trailer(session_.get(), id, fields.data() + 2, count - 2);
    }
  }

  void on_frame_sent(const nghttp2_frame_hd& frame) {
    if (frame.type != NGHTTP2_HEADERS || (frame.flags & NGHTTP2_FLAG_END_STREAM) == 0) return;
    // The answer is complete, so the client need not send the rest (RFC 9113 8.1).
    Stream* stream = find(frame.stream_id);
    if (stream != nullptr && !stream->is_half_closed) {
      reset(frame.stream_id, *stream, NGHTTP2_NO_ERROR);
    }
  }

  void reset(int32_t id, Stream& stream, nghttp2_error_code why) {
    if (std::exchange(stream.is_reset, true)) return;
    nghttp2_submit_rst_stream(session_.get(), NGHTTP2_FLAG_NONE, id, why);
  }

  /// The memory is freed at once, because the reset itself may wait behind a full socket.
  void drop(int32_t id, Stream& stream, nghttp2_error_code why = NGHTTP2_CANCEL) {
    stream.is_dropped = true;
    reset(id, stream, why);
    stream.call->drop_output();
  }

  void check_stalls_later() {
    if (stall_timer_ != 0 || is_closed_) return;
    stall_timer_ = context_.executor.run_at(context_.clock.now() + StallDetector::kIntervalNs,
                                            if_alive(weak_from_this(), [this] { check_stalls(); }));
  }

  void check_stalls() {
    stall_timer_ = 0;
    for (auto& [id, stream] : streams_) {
      if (stream.is_gone) continue;
      const StallDetector::State state = stream.stall.check(*stream.call);
      if (state == StallDetector::State::kWaiting) check_stalls_later();
      if (state == StallDetector::State::kStalled) drop(id, stream);
    }
    schedule();
  }

  bool has_output_space() {
    return output_.size() < kSmallWriteBytes ||
           (output_.size() < kLargeWriteBytes && write_memory_.resize(kLargeWriteBytes));
  }

  /// False if the session has failed.
  bool gather() {
    is_fed_ = false;
    while (has_output_space()) {
      const uint8_t* bytes = nullptr;
      const ssize_t size = nghttp2_session_mem_send(session_.get(), &bytes);
      if (size <= 0) return size == 0;
      output_.append(text_of(bytes, static_cast<size_t>(size)));
    }
    return true;
  }

  void write() {
    if (is_closed_ || is_writing_) return;
    if (!gather()) return fail();
    if (phase_ == Phase::kGoAwayDue && !gather_goaway()) return fail();
    if (output_.empty()) return rest();
    is_writing_ = true;
    const std::string_view bytes = output_;
    socket_->write({&bytes, 1}, if_alive(weak_from_this(), [this](const Status& status) {
                     is_writing_ = false;
                     output_.clear();
                     if (!status) return fail();
                     nghttp2_session_want_write(session_.get()) != 0 ? schedule() : rest();
                   }));
  }

  /// There is nothing to write.
  void rest() {
    if (output_.capacity() > 2 * kSmallWriteBytes) std::string().swap(output_);
    write_memory_.shrink_to(0);
    if (phase_ == Phase::kGoAwayDue) return schedule();
    if (nghttp2_session_want_read(session_.get()) == 0) {
      if (phase_ == Phase::kServing) return fail();
      linger();
    }
    read_more();
  }

  const CallContext context_;
  const DrainRule drain_rule_;
  Task on_closed_;
  std::map<int32_t, Stream> streams_;
  std::vector<int32_t> woken_;
  std::unique_ptr<nghttp2_session, decltype(&nghttp2_session_del)> session_{nullptr,
                                                                            nghttp2_session_del};
  std::vector<char> input_ = std::vector<char>(kSmallReadBytes);
  std::string output_;
  MemoryCharge read_memory_;
  MemoryCharge write_memory_;
  const std::unique_ptr<env::Stream> socket_;

  env::TimerId stall_timer_ = 0;
  Phase phase_ = Phase::kServing;
  int32_t last_stream_ = 0;    ///< The last one that is served.
  size_t unpacked_bytes_ = 0;  ///< In this turn.
  bool is_reading_ = false;
  bool is_writing_ = false;
  bool is_scheduled_ = false;
  bool is_fed_ = false;     ///< A call may have given nghttp2 something since gather().
  bool is_broken_ = false;  ///< Nothing more can be sent.
  bool is_closed_ = false;
};

}  // namespace

std::shared_ptr<Connection> make_connection(CallContext context,
                                            std::unique_ptr<env::Stream> stream,
                                            DrainRule drain_rule) {
  return std::make_shared<Http2Connection>(std::move(context), std::move(stream), drain_rule);
}

}  // namespace multiraft::grpc

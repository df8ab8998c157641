#include "grpc/refusal.h"

#include <nghttp2/nghttp2.h>

#include <algorithm>
#include <array>
#include <cstdint>
#include <utility>

#include "base/assert.h"
#include "base/lifetime.h"

namespace multiraft::grpc {
namespace {

constexpr size_t kFrameHeaderBytes = 9;
/// Closing with unread data would reset the connection, and the client might lose the response.
constexpr size_t kDiscardedBytesMax = size_t{4} << 20;
/// A real client sends only a few settings before its first call.
constexpr size_t kFramesBeforeCallMax = 16;

std::string big_endian(uint32_t number, int bytes) {
  std::string text;
  while (bytes-- > 0) text.push_back(static_cast<char>(number >> (8 * bytes) & 0xff));
  return text;
}

uint32_t number_in(std::string_view bytes) {
  uint32_t number = 0;
  for (const char byte : bytes) number = number << 8 | static_cast<uint8_t>(byte);
  return number;
}

std::string frame_of(uint8_t type, uint8_t flags, uint32_t stream, const std::string& payload) {
  return big_endian(static_cast<uint32_t>(payload.size()), 3) + big_endian(type, 1) +
         big_endian(flags, 1) + big_endian(stream, 4) + payload;
}

/// A literal header field without indexing (RFC 7541 6.2.2).
std::string literal_field(std::string_view name, std::string_view value) {
  MR_ASSERT(value.size() < 127);
  std::string field{'\0', static_cast<char>(name.size())};
  return field.append(name).append(1, static_cast<char>(value.size())).append(value);
}

class RefusedConnection final : public Connection,
                                public std::enable_shared_from_this<RefusedConnection> {
 public:
  RefusedConnection(std::unique_ptr<env::Stream> stream, std::string_view reason,
                    std::string http1_response)
      : reason_(reason), output_(std::move(http1_response)), socket_(std::move(stream)) {}

  void start(std::string_view first, Task on_closed) override {
    const auto self = shared_from_this();
    on_closed_ = std::move(on_closed);
    is_refused_ = !first.starts_with(kPrefaceStart);
    if (!is_refused_) {
      output_ = frame_of(NGHTTP2_SETTINGS, NGHTTP2_FLAG_NONE, 0, {}) +
                frame_of(NGHTTP2_SETTINGS, NGHTTP2_FLAG_ACK, 0, {});
    }
    take_input(first);
  }

  void close(std::string_view) override {
    if (std::exchange(is_closed_, true)) return;
    const auto self = shared_from_this();
    socket_->close();
    if (on_closed_) std::exchange(on_closed_, nullptr)();
  }

 private:
  void take_input(std::string_view bytes) {
    input_bytes_ += bytes.size();
    if (!find_first_call(bytes) || input_bytes_ > kDiscardedBytesMax) return close({});
    write();
    socket_->read_some(buffer_, if_alive(weak_from_this(), [this](const Result<size_t>& size) {
                         if (!size || *size == 0) return close({});
                         take_input({buffer_.data(), *size});
                       }));
  }

  /// A response is valid only on a stream that the client has opened, so the frames before that are
  /// skipped. Returns false if there are too many.
  bool find_first_call(std::string_view bytes) {
    while (!is_refused_ && !bytes.empty()) {
      const size_t skipped = std::min(bytes_to_skip_, bytes.size());
      bytes_to_skip_ -= skipped;
      const std::string_view part = bytes.substr(skipped, kFrameHeaderBytes - header_.size());
      header_.append(part);
      bytes.remove_prefix(skipped + part.size());
      if (header_.size() < kFrameHeaderBytes) break;
      if (++frames_ > kFramesBeforeCallMax) return false;
      if (header_[3] == NGHTTP2_HEADERS) refuse_call(number_in(header_.substr(5)) & INT32_MAX);
      bytes_to_skip_ = number_in(header_.substr(0, 3));
      header_.clear();
    }
    return true;
  }

  /// After the GOAWAY, a client retries its other calls on a new connection.
  void refuse_call(uint32_t stream) {
    is_refused_ = true;
    const std::string code = std::to_string(static_cast<int>(Code::kUnauthenticated));
    output_ += frame_of(
        NGHTTP2_HEADERS, NGHTTP2_FLAG_END_STREAM | NGHTTP2_FLAG_END_HEADERS, stream,
        literal_field(":status", "200") + literal_field("content-type", "application/grpc") +
            literal_field("grpc-status", code) + literal_field("grpc-message", reason_));
    output_ += frame_of(NGHTTP2_GOAWAY, NGHTTP2_FLAG_NONE, 0,
                        big_endian(stream, 4) + big_endian(NGHTTP2_NO_ERROR, 4));
  }

  void write() {
    if (!written_.empty() || output_.empty()) return;
    written_.swap(output_);
    const std::string_view bytes = written_;
    socket_->write({&bytes, 1}, if_alive(weak_from_this(), [this](const Status& status) {
                     if (!status) return close({});
                     written_.clear();
                     is_refused_&& output_.empty() ? socket_->shutdown_write() : write();
                   }));
  }

  const std::string_view reason_;
  Task on_closed_;
  std::array<char, 16'384> buffer_{};
  size_t input_bytes_ = 0;
  size_t bytes_to_skip_ = NGHTTP2_CLIENT_MAGIC_LEN;
  size_t frames_ = 0;
  std::string header_;
  std::string output_;
  std::string written_;  ///< Not empty while a write is in progress.
  const std::unique_ptr<env::Stream> socket_;
  bool is_refused_ = false;  ///< The response is complete, although perhaps not sent.
  bool is_closed_ = false;
};

}  // namespace

std::shared_ptr<Connection> make_refused_connection(std::unique_ptr<env::Stream> stream,
                                                    std::string_view reason,
                                                    std::string http1_response) {
  return std::make_shared<RefusedConnection>(std::move(stream), reason, std::move(http1_response));
}

}  // namespace multiraft::grpc

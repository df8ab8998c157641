#pragma once
// Splits a stream into frames.

#include <cstddef>
#include <cstdint>
#include <memory>

#include "env/network.h"
#include "multiraft/bytes.h"
#include "multiraft/status.h"
#include "wire/frame.h"

namespace multiraft::transport {

/// Reads one frame after the other, on the stream's thread. Small frames go through a reusable
/// buffer, so that one system call reads many; a large frame is read to its final place.
///
///   socket --> [ .. frame | frame | beginning of a frame .. ]  -- copied, small --> SharedBytes
///         `--------------- the rest of a large frame --------------------------> SharedBytes
class FrameReader {
 public:
  /// Methods may close the stream and destroy the owner of the reader.
  class Handler {
   public:
    virtual ~Handler() = default;
    /// Receives an intact frame. If it returns false, reading pauses until resume().
    virtual bool on_frame(const wire::FrameHeader& header, SharedBytes payload) = 0;
    /// Some bytes have arrived, perhaps less than a frame. It must not close the stream.
    virtual void on_bytes() {}
    /// The last call. kUnavailable: the other side closed the connection, between two frames or in
    /// the middle of one; kIoError: the connection broke; other errors: the data is invalid.
    virtual void on_end(const Status& status) = 0;
  };

  /// Frames with a payload above `payload_bytes_max` are refused, whatever their kind.
  FrameReader(env::Stream& stream, Handler& handler, size_t buffer_bytes,
              size_t payload_bytes_max = wire::kFramePayloadBytesMax);

  /// `owner` must keep reader, handler and stream alive; nothing is called after it is gone.
  void start(std::weak_ptr<void> owner);
  /// Continues after on_frame() returned false. Not to be called from on_frame().
  void resume();
  /// Bytes that were read after the last delivered frame.
  size_t unread_bytes() const { return end_ - begin_; }
  /// Bytes read in total.
  uint64_t bytes_read() const { return bytes_read_; }

 private:
  enum class Step : uint8_t { kFrame, kNeedsMore, kStopped };

  void read();
  void on_read(const Result<size_t>& result);
  void hand_out();
  Step take_frame();
  Step deliver(SharedBytes payload);
  void begin_large();
  void grow_large();
  Step fail(const Status& status);

  env::Stream& stream_;
  Handler& handler_;
  const size_t buffer_bytes_;
  const size_t payload_bytes_max_;
  std::weak_ptr<void> owner_;
  std::unique_ptr<char[]> buffer_;
  size_t begin_ = 0;  ///< Received but not delivered yet: [begin_, end_).
  size_t end_ = 0;
  bool have_header_ = false;
  wire::FrameHeader header_;
  bool large_ = false;  ///< The payload is being read into frame_.
  SharedBytes frame_;   ///< For a large payload, first only its beginning.
  size_t frame_filled_ = 0;
  uint64_t bytes_read_ = 0;
  bool ended_ = false;
};

}  // namespace multiraft::transport

#pragma once
// A frame full of records: everything that one turn of a worker sends to one node.

#include <cstddef>
#include <cstdint>
#include <memory>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "multiraft/bytes.h"
#include "multiraft/status.h"
#include "wire/frame.h"
#include "wire/messages.h"

namespace multiraft::wire {

/// The size of a record in a batch, in bytes.
size_t record_bytes(const GroupMessage& message);
size_t record_bytes(const Request& request);
size_t record_bytes(const Response& response);
size_t record_bytes(const Pulse& pulse);

/// Collects records and turns them into a frame. Payloads of kSpliceBytesMin bytes or more are not
/// copied: they are kept alive and sent from where they are.
class BatchEncoder {
 public:
  static constexpr size_t kSpliceBytesMin = 4 * limits::kKiB;
  static constexpr size_t kDurableBytes = 16;  ///< Size of a Durable record.

  BatchEncoder();

  bool empty() const { return records_ == 0; }
  uint32_t records() const { return records_; }
  /// Size of the frame so far, in bytes, with its header.
  size_t frame_bytes() const { return used_ + spliced_bytes_; }
  /// True if a record of `record` bytes still fits into the frame.
  bool fits(size_t record) const {
    return record + kDurableBytes <= limits::kFrameBytesMax - frame_bytes();
  }

  /// Adds a record, which must fit. Proposals and snapshots do not travel in batches: adding one,
  /// or anything else a decoder would refuse, is a programming error.
  void add(const GroupMessage& message);
  void add(const Request& request);
  void add(const Response& response);
  void add(const Pulse& pulse);
  /// Adds the last record, at most once. There is always space for it.
  void add(const Durable& durable);

  /// Completes the frame and returns its pieces, in order. Valid until any other call.
  std::span<const std::string_view> finish();
  /// Starts a new batch. Frees buffers that grew unusually large.
  void clear();

 private:
  struct Splice {
    size_t at;  ///< The data is inserted before this buffer position.
    SharedBytes bytes;
  };

  char* grow(size_t bytes);
  void add_payload(const SharedBytes& payload);

  std::unique_ptr<char[]> buffer_;
  size_t capacity_;
  size_t used_ = kFrameHeaderBytes;
  uint32_t records_ = 0;
  size_t spliced_bytes_ = 0;
  std::vector<Splice> splices_;
  std::vector<std::string_view> parts_;
};

/// Decodes the payload of a batch, one record after the other, without trusting any byte. Decoded
/// data is kept by logs and queues for long; none of it keeps the memory of a batch alive unless it
/// is at least half of that (SharedBytes::trimmed()).
class BatchReader {
 public:
  enum class Item : uint8_t { kMessage, kRequest, kResponse, kPulse, kDurable, kEnd, kMalformed };

  explicit BatchReader(SharedBytes payload) : payload_(std::move(payload)) {}

  /// Decodes the next record. Nothing follows after kEnd or kMalformed.
  Item next();
  /// The record that next() has decoded. The caller may move from it.
  GroupMessage& message() { return message_; }
  Request& request() { return request_; }
  Response& response() { return response_; }
  const Pulse& pulse() const { return pulse_; }
  const Durable& durable() const { return durable_; }
  /// After kMalformed: what is wrong, and where.
  const Status& status() const { return status_; }

 private:
  Item read_message();
  Item read_request();
  Item read_response();
  Item read_pulse();
  Item read_durable();
  bool read_entries(uint32_t count);
  /// The next `size` bytes of the batch, which must exist.
  SharedBytes take(size_t size);
  size_t remaining() const { return payload_.size() - position_; }
  const char* here() const { return payload_.data() + position_; }
  Item malformed(std::string_view what);

  SharedBytes payload_;
  size_t position_ = 0;
  GroupMessage message_;
  Request request_;
  Response response_;
  Pulse pulse_;
  Durable durable_;
  Status status_;
};

}  // namespace multiraft::wire

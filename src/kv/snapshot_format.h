#pragma once
// The format of snapshots (docs/formats/kv.md), the same for both engines: a begin item, the
// records sorted by space and key, and an end item. A chunk contains only complete items.

#include <cstdint>
#include <functional>
#include <string>
#include <string_view>
#include <utility>

#include "base/bytes.h"
#include "kv/range_descriptor.h"
#include "kv/record.h"
#include "multiraft/status.h"
#include "multiraft/types.h"

namespace multiraft::kv {

inline constexpr uint16_t kSnapshotVersion = 2;

/// CRC-64/XZ, continuing from `seed`.
uint64_t crc64(std::string_view bytes, uint64_t seed = 0);

/// The log position of a state, and the keys that it owns.
struct Position {
  LogIndex index;
  Term term;
  RangeDescriptor descriptor{};

  Revision revision() const { return descriptor.revision_at(index); }
};

/// Writes items into chunks and computes their hash.
class SnapshotEncoder {
 public:
  explicit SnapshotEncoder(Position position) : position_(std::move(position)) {}

  void begin(std::string& chunk) const;
  void record(const Record& record, std::string& chunk);
  void end(std::string& chunk) const;
  /// The hash of all records so far, the index and the descriptor. Before the first record of
  /// Space::kExpiry it is the result of StateMachine::hash().
  uint64_t hash() const;
  const Position& position() const { return position_; }

 private:
  const Position position_;
  uint64_t records_ = 0;
  uint64_t crc_ = 0;
};

/// Decodes chunks from another node without trusting them: sizes, order, indexes, the number of
/// records and their hash must all be consistent.
class SnapshotDecoder {
 public:
  /// `index` and `term` are the announced position of the snapshot.
  SnapshotDecoder(LogIndex index, Term term) : position_{index, term} {}

  using Sink = std::function<Status(const Record&)>;
  /// Passes every record of the chunk to `sink`. kCorruption says what is wrong. After an error all
  /// further calls fail with the same error.
  Status append(std::string_view chunk, const Sink& sink);
  /// Ok if the end item has arrived and matches the records.
  Status finish() const;
  /// The descriptor is from the snapshot: valid after the first record, or when finish() returns
  /// ok.
  const Position& position() const { return position_; }
  const RangeDescriptor& descriptor() const { return position_.descriptor; }

 private:
  enum class State : uint8_t { kBegin, kRecords, kEnded };
  Status decode(std::string_view chunk, const Sink& sink);
  Status begin(ByteReader& in);
  Status record(ByteReader& in, Record& out);
  Status end(ByteReader& in);

  Position position_;
  State state_ = State::kBegin;
  Status error_;
  Space last_space_ = Space::kTransactions;
  std::string last_key_;
  uint64_t records_ = 0;
  uint64_t crc_ = 0;
};

}  // namespace multiraft::kv

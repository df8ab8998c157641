#include "kv/snapshot_format.h"

#include <isa-l/crc64.h>

#include "base/assert.h"
#include "base/field_codec.h"
#include "kv/command.h"
#include "kv/idempotency.h"
#include "kv/pins/saved_rows.h"
#include "kv/row_keys.h"
#include "kv/stored_value.h"
#include "kv/txn/txn_table.h"

namespace multiraft::kv {
namespace {

enum class Tag : uint8_t { kBegin = 1, kRecord = 2, kEnd = 3 };

constexpr uint32_t kMagic = 0x31564b4d;  // "MKV1"

uint64_t finished_hash(uint64_t crc, const Position& position) {
  std::string bytes = encode_fields(position.index);
  encode_descriptor(position.descriptor, bytes);
  return crc64(bytes, crc);
}

/// True if commands could have written such a row.
bool is_valid(const Record& record) {
  const std::optional<StoredValue> stored = decode_stored(record.stored);
  if (!stored) return false;
  switch (record.space) {
    case Space::kTransactions:
      return TxnRows().add(record).is_ok();
    case Space::kData:
      return valid_key(record.key) && valid_value(stored->value);
    case Space::kIdempotency: {
      const std::optional<std::string_view> token = token_of_row(record.key);
      return token && valid_token(*token) && decode_execution(stored->value);
    }
    case Space::kExpiry: {
      const std::optional<ExpiryRow> row = decode_expiry_row(record.key);
      return row && row->at && valid_key(row->key) && stored->value.empty();
    }
    case Space::kHistory: {
      std::string key;
      const bool existed = static_cast<bool>(stored->revision);
      return decode_saved_row(record.key, key) && valid_key(key) && valid_value(stored->value) &&
             (existed || (stored->value.empty() && !stored->expires_at));
    }
  }
  return false;
}

/// For a valid row: true if the key that it is about lies within the borders.
bool is_within(const RangeDescriptor& descriptor, const Record& record) {
  if (record.space == Space::kHistory && !descriptor.saved_through) return false;
  if (descriptor.kind != RangeDescriptor::Kind::kRange) {
    return record.space != Space::kTransactions && record.space != Space::kHistory;
  }
  switch (record.space) {
    case Space::kData:
      return descriptor.is_unclaimed() || descriptor.contains(record.key);
    case Space::kTransactions:
    case Space::kIdempotency:
    case Space::kHistory:
      return record.key >= idempotency_bound(descriptor.start) &&
             (descriptor.end.empty() || record.key < idempotency_bound(descriptor.end));
    case Space::kExpiry:
      return descriptor.is_unclaimed() || descriptor.contains(decode_expiry_row(record.key)->key);
  }
  return false;
}

Status corrupt(const std::string& what) {
  return {StatusCode::kCorruption, "key-value snapshot: " + what};
}

}  // namespace

uint64_t crc64(std::string_view bytes, uint64_t seed) {
  return crc64_ecma_refl(seed, reinterpret_cast<const unsigned char*>(bytes.data()), bytes.size());
}

void SnapshotEncoder::begin(std::string& chunk) const {
  chunk += encode_fields(Tag::kBegin, kMagic, kSnapshotVersion, position_.index, position_.term);
  encode_descriptor(position_.descriptor, chunk);
}

void SnapshotEncoder::record(const Record& record, std::string& chunk) {
  MR_ASSERT(record.key.size() <= kRowKeyBytesMax);
  const size_t start = chunk.size();
  ByteWriter out(chunk);
  out.u8(static_cast<uint8_t>(Tag::kRecord));
  out.u8(static_cast<uint8_t>(record.space));
  out.u16(static_cast<uint16_t>(record.key.size()));
  out.u32(static_cast<uint32_t>(record.stored.size()));
  out.bytes(record.key);
  out.bytes(record.stored);
  crc_ = crc64(std::string_view(chunk).substr(start), crc_);
  ++records_;
}

void SnapshotEncoder::end(std::string& chunk) const {
  chunk += encode_fields(Tag::kEnd, records_, hash());
}

uint64_t SnapshotEncoder::hash() const { return finished_hash(crc_, position_); }

Status SnapshotDecoder::append(std::string_view chunk, const Sink& sink) {
  if (error_.is_ok()) error_ = decode(chunk, sink);
  return error_;
}

Status SnapshotDecoder::decode(std::string_view chunk, const Sink& sink) {
  ByteReader in(chunk);
  while (in.remaining() > 0) {
    if (state_ == State::kEnded) return corrupt("bytes after the end");
    const size_t start = in.position();
    const uint8_t tag = in.u8();
    if (state_ == State::kBegin) {
      if (tag != static_cast<uint8_t>(Tag::kBegin)) return corrupt("no beginning");
      MR_RETURN_IF_ERROR(begin(in));
    } else if (tag == static_cast<uint8_t>(Tag::kRecord)) {
      Record next;
      MR_RETURN_IF_ERROR(record(in, next));
      crc_ = crc64(chunk.substr(start, in.position() - start), crc_);
      MR_RETURN_IF_ERROR(sink(next));
    } else if (tag == static_cast<uint8_t>(Tag::kEnd)) {
      MR_RETURN_IF_ERROR(end(in));
    } else {
      return corrupt("item kind " + std::to_string(tag) + " has no place here");
    }
  }
  return Status::ok();
}

Status SnapshotDecoder::begin(ByteReader& in) {
  const uint32_t magic = in.u32();
  const uint16_t version = in.u16();
  if (in.failed()) return corrupt("truncated in its header");
  if (magic != kMagic) return corrupt("not of this state machine");
  if (version != kSnapshotVersion) {
    const bool newer = version > kSnapshotVersion;
    return {StatusCode::kUnsupported,
            std::string(newer ? "a newer" : "an older") +
                " version of multiraft has written the snapshot (format " +
                std::to_string(version) + ", and this binary supports " +
                std::to_string(kSnapshotVersion) + ")" + (newer ? ": upgrade this node" : "")};
  }
  const LogIndex index(in.u64());
  const Term term(in.u64());
  if (in.failed()) return corrupt("truncated in its header");
  if (index != position_.index || term != position_.term) {
    return corrupt("stands at index " + to_string(index) + " term " + to_string(term) +
                   " and was announced at " + to_string(position_.index) + " term " +
                   to_string(position_.term));
  }
  if (!decode_descriptor(in, position_.descriptor)) return corrupt("malformed descriptor");
  state_ = State::kRecords;
  return Status::ok();
}

Status SnapshotDecoder::record(ByteReader& in, Record& out) {
  const uint8_t space = in.u8();
  const size_t key_size = in.u16();
  const size_t stored_size = in.u32();
  out.space = static_cast<Space>(space);
  out.key = in.bytes(key_size);
  out.stored = in.bytes(stored_size);
  if (in.failed()) return corrupt("truncated in a record");
  if (space > static_cast<uint8_t>(Space::kExpiry) && out.space != Space::kHistory) {
    return corrupt("a record of space " + std::to_string(space));
  }
  if (!is_valid(out)) return corrupt("a malformed record in space " + std::to_string(space));
  if (!is_within(position_.descriptor, out))
    return corrupt("a record outside the range's boundaries");
  // Initially the last key is empty, which is before all keys of records.
  if (out.space < last_space_ || (out.space == last_space_ && out.key <= last_key_)) {
    return corrupt("keys out of order");
  }
  const Revision revision = decode_stored(out.stored)->revision;
  if ((!revision && out.space != Space::kHistory) || revision > position_.revision()) {
    return corrupt("a value of revision " + to_string(revision) + " in a state at " +
                   to_string(position_.revision()));
  }
  last_space_ = out.space;
  last_key_ = out.key;
  ++records_;
  return Status::ok();
}

Status SnapshotDecoder::end(ByteReader& in) {
  const uint64_t records = in.u64();
  const uint64_t hash = in.u64();
  if (in.failed()) return corrupt("truncated at its end");
  if (records != records_) {
    return corrupt(std::to_string(records_) + " of " + std::to_string(records) + " records");
  }
  if (hash != finished_hash(crc_, position_)) return corrupt("the hash does not agree");
  state_ = State::kEnded;
  return Status::ok();
}

Status SnapshotDecoder::finish() const {
  MR_RETURN_IF_ERROR(error_);
  if (state_ != State::kEnded) return corrupt("no end");
  return Status::ok();
}

}  // namespace multiraft::kv

#include "log/format.h"

#include <algorithm>
#include <bit>
#include <charconv>
#include <cstring>

#include "base/bytes.h"
#include "base/crc32c.h"
#include "raft/encoding.h"
#include "raft/entry_checksum.h"

namespace multiraft::log {
namespace {

constexpr std::string_view kSegmentMagic = "mrlogseg";
constexpr uint32_t kBatchMagic = 0x3142'524d;  // "MRB1"
constexpr size_t kNameDigits = 16;

enum RecordFlags : uint8_t {
  kHasHardState = 1,
  kHasLogStart = 2,
  kHasEntries = 4,
  kHasAnnounced = 8,
};
constexpr uint8_t kAllFlags = kHasHardState | kHasLogStart | kHasEntries | kHasAnnounced;

template <class T>
char* put(char* out, T value) {
  std::memcpy(out, &value, sizeof value);
  return out + sizeof value;
}

/// Size, type and flags of a record.
constexpr size_t kRecordPrefixBytes = 6;

// Varints are LEB128: seven bits per byte, lowest first; the highest bit says that more follow.

size_t varint_bytes(uint64_t value) {
  return static_cast<size_t>(std::bit_width(value | 1) + 6) / 7;
}

char* put_varint(char* out, uint64_t value) {
  for (; value >= 0x80; value >>= 7) out = put(out, static_cast<uint8_t>(value | 0x80));
  return put(out, static_cast<uint8_t>(value));
}

bool decode_varint(ByteReader& in, uint64_t& value) {
  value = 0;
  for (int shift = 0; shift < 64; shift += 7) {
    const uint64_t byte = in.u8();
    value |= (byte & 0x7f) << shift;
    if (byte < 0x80) return !in.failed() && (value >> shift) == byte;
  }
  return false;
}

size_t replica_bytes(ReplicaId id) {
  return varint_bytes(id.node().value) + varint_bytes(id.serial());
}

char* put_replica(char* out, ReplicaId id) {
  return put_varint(put_varint(out, id.node().value), id.serial());
}

bool decode_replica(ByteReader& in, ReplicaId& id) {
  uint64_t node = 0;
  uint64_t serial = 0;
  if (!decode_varint(in, node) || !decode_varint(in, serial)) return false;
  id = ReplicaId::make(NodeId(node), static_cast<uint32_t>(serial));
  return node <= UINT32_MAX && serial <= UINT32_MAX;
}

size_t hard_state_bytes(const raft::HardState& state) {
  return varint_bytes(state.term.value) + replica_bytes(state.vote) +
         varint_bytes(state.commit.value);
}

char* put_hard_state(char* out, const raft::HardState& state) {
  return put_varint(put_replica(put_varint(out, state.term.value), state.vote), state.commit.value);
}

bool decode_hard_state(ByteReader& in, raft::HardState& state) {
  return decode_varint(in, state.term.value) && decode_replica(in, state.vote) &&
         decode_varint(in, state.commit.value);
}

size_t snapshot_bytes(const raft::Snapshot& s) {
  const raft::ConfState& c = s.conf_state;
  return 16 + 9 +
         8 * (c.voters.size() + c.voters_outgoing.size() + c.learners.size() +
              c.learners_next.size());
}

char* put_snapshot(char* out, const raft::Snapshot& snapshot) {
  std::string bytes;
  ByteWriter writer(bytes);
  raft::encode(snapshot, writer);
  std::memcpy(out, bytes.data(), bytes.size());
  return out + bytes.size();
}

/// An index must not be the largest possible value: index + 1 must not wrap around.
bool decode_snapshot(ByteReader& in, std::optional<raft::Snapshot>& snapshot) {
  return raft::decode(in, snapshot.emplace()) && snapshot->index.value != UINT64_MAX;
}

bool decode_entries(std::string_view body, ByteReader& in, RecordView& record) {
  uint64_t first = 0;
  uint64_t count = 0;
  if (!decode_varint(in, first) || !decode_varint(in, count)) return false;
  if (first == 0 || count == 0 || first + count < first) return false;
  for (uint64_t i = 0; i < count; ++i) {
    EntryView entry;
    const size_t offset = in.position();
    if (!decode_entry(body.substr(offset), LogIndex(first + i), entry)) return false;
    in.bytes(kEntryHeaderBytes + entry.data.size());
    entry.offset = offset;
    record.entries.push_back(entry);
  }
  return true;
}

/// Which parts a record of each type may and must have.
bool flags_fit(RecordType type, uint8_t flags) {
  switch (type) {
    case RecordType::kAppend:
      return flags != 0 && (flags & kHasAnnounced) == 0;
    case RecordType::kCreate:
    case RecordType::kCompact:
      return flags == kHasLogStart;
    case RecordType::kRemove:
      return flags == 0;
    case RecordType::kAnnounce:
      return flags == kHasAnnounced;
    case RecordType::kRewrite:
      return (flags & kHasLogStart) != 0 && (flags & kHasHardState) != 0;
  }
  return false;
}

uint8_t flags_of(const RecordParts& parts) {
  return static_cast<uint8_t>(
      (parts.hard_state ? kHasHardState : 0) | (parts.log_start ? kHasLogStart : 0) |
      (parts.entries > 0 ? kHasEntries : 0) | (parts.announced ? kHasAnnounced : 0));
}

}  // namespace

uint32_t SegmentHeader::seed() const {
  char name[24];
  put(put(put(name, id), log_id), salt);
  return crc32c({name, sizeof name});
}

void encode(const SegmentHeader& header, char* out) {
  std::memset(out, 0, kSegmentHeaderBytes);
  std::memcpy(out, kSegmentMagic.data(), kSegmentMagic.size());
  put(out + 8, kFormatVersion);
  put(put(put(put(out + 16, header.id), header.log_id), header.salt), header.bytes);
  // The checksum covers magic and version, too, so that every used byte is protected.
  const uint32_t head = crc32c({out, 12});
  put(out + 12, crc32c({out + 16, kSegmentHeaderBytes - 16}, head));
}

std::optional<uint32_t> version_of_segment(std::string_view in) {
  if (in.size() < kSegmentHeaderBytes || !in.starts_with(kSegmentMagic)) return std::nullopt;
  ByteReader reader(in.substr(kSegmentMagic.size()));
  const uint32_t version = reader.u32();
  const uint32_t head = crc32c(in.substr(0, 12));
  if (reader.u32() != crc32c(in.substr(16, kSegmentHeaderBytes - 16), head)) return std::nullopt;
  return version;
}

bool decode(std::string_view in, SegmentHeader& header) {
  if (version_of_segment(in) != kFormatVersion) return false;
  ByteReader reader(in.substr(16));
  header.id = reader.u64();
  header.log_id = reader.u64();
  header.salt = reader.u64();
  header.bytes = reader.u64();
  return header.id != 0 && header.bytes % kBlockBytes == 0 && header.bytes >= kSegmentBytesMin &&
         header.bytes <= kSegmentBytesMax;
}

void encode(BatchHeader& header, uint32_t seed, char* out) {
  std::memset(out, 0, kBatchHeaderBytes);
  put(out, kBatchMagic);
  char* p = out + 8;
  p = put(put(put(put(p, header.sequence), header.synced), header.epoch), header.needed_segment);
  p = put(put(put(put(p, header.previous), header.body_checksum), header.body_bytes),
          header.records);
  put(p, header.kind);
  header.checksum = crc32c({out + 8, kBatchHeaderBytes - 8}, seed);
  put(out + 4, header.checksum);
}

bool decode(std::string_view in, uint32_t seed, BatchHeader& header) {
  ByteReader reader(in.substr(0, kBatchHeaderBytes));
  const uint32_t magic = reader.u32();
  header.checksum = reader.u32();
  header.sequence = reader.u64();
  header.synced = reader.u64();
  header.epoch = reader.u64();
  header.needed_segment = reader.u64();
  header.previous = reader.u32();
  header.body_checksum = reader.u32();
  header.body_bytes = reader.u32();
  header.records = reader.u32();
  const uint8_t kind = reader.u8();
  reader.bytes(7);
  if (!reader.complete() || magic != kBatchMagic) return false;
  if (header.checksum != crc32c(in.substr(8, kBatchHeaderBytes - 8), seed)) return false;
  header.kind = static_cast<BatchKind>(kind);
  return kind <= static_cast<uint8_t>(BatchKind::kFooter) && header.sequence != 0;
}

bool looks_like_batch(std::string_view in, uint64_t sequence) {
  ByteReader reader(in);
  const uint32_t magic = reader.u32();
  reader.u32();
  return magic == kBatchMagic && reader.u64() == sequence && !reader.failed();
}

std::string_view record_type_name(RecordType type) {
  switch (type) {
    case RecordType::kAppend:
      return "append";
    case RecordType::kCreate:
      return "create";
    case RecordType::kRemove:
      return "remove";
    case RecordType::kAnnounce:
      return "announce";
    case RecordType::kCompact:
      return "compact";
    case RecordType::kRewrite:
      return "rewrite";
  }
  return "unknown";
}

bool decode_record(std::string_view body, size_t& position, RecordView& record) {
  ByteReader head(body.substr(position));
  const uint32_t bytes = head.u32();
  if (head.failed() || bytes < kRecordPrefixBytes || bytes > body.size() - position) return false;
  const size_t end = position + bytes;
  // Read from the start of the body, because the entries' offsets are relative to it.
  ByteReader in(body.substr(0, end));
  in.bytes(position + sizeof bytes);
  const uint8_t type = in.u8();
  const uint8_t flags = in.u8();
  record.type = static_cast<RecordType>(type);
  if (!decode_varint(in, record.group.value) || !decode_replica(in, record.replica)) return false;
  record.hard_state.reset();
  record.log_start.reset();
  record.announced.reset();
  record.entries.clear();
  if ((flags & ~kAllFlags) != 0 || !flags_fit(record.type, flags)) return false;
  if ((flags & kHasHardState) && !decode_hard_state(in, record.hard_state.emplace())) return false;
  if ((flags & kHasLogStart) && !decode_snapshot(in, record.log_start)) return false;
  if ((flags & kHasAnnounced) && !decode_snapshot(in, record.announced)) return false;
  if ((flags & kHasEntries) && !decode_entries(body.substr(0, end), in, record)) return false;
  if (!in.complete()) return false;
  position = end;
  return true;
}

uint32_t entry_checksum(GroupId group, const EntryView& entry) {
  return raft::entry_checksum(raft::payload_checksum(raft::group_checksum_seed(group), entry.data),
                              entry.term, entry.index, entry.type, entry.data.size());
}

bool decode_entry(std::string_view in, LogIndex index, EntryView& entry) {
  ByteReader reader(in);
  entry.index = index;
  entry.term = Term(reader.u64());
  const uint32_t size_and_type = reader.u32();
  entry.checksum = reader.u32();
  const uint32_t type = size_and_type >> 28;
  if (type > static_cast<uint32_t>(raft::EntryType::kConfChangeV2)) return false;
  entry.type = static_cast<raft::EntryType>(type);
  entry.data = reader.bytes(size_and_type & kEntrySizeMask);
  return !reader.failed();
}

size_t RecordParts::head_bytes() const {
  return kRecordPrefixBytes + varint_bytes(group.value) + replica_bytes(replica) +
         (hard_state ? hard_state_bytes(*hard_state) : 0) +
         (log_start ? snapshot_bytes(*log_start) : 0) +
         (announced ? snapshot_bytes(*announced) : 0) +
         (entries > 0 ? varint_bytes(first_index.value) + varint_bytes(entries) : 0);
}

void RecordParts::set_entries(std::span<const raft::Entry> list) {
  entries = static_cast<uint32_t>(list.size());
  first_index = list.empty() ? LogIndex(0) : list.front().index;
  entry_data_bytes = 0;
  for (const raft::Entry& entry : list) entry_data_bytes += entry.data.size();
}

size_t RecordParts::bytes() const {
  return head_bytes() + entries * kEntryHeaderBytes + entry_data_bytes;
}

char* encode_record_head(const RecordParts& parts, char* out) {
  out = put(out, static_cast<uint32_t>(parts.bytes()));
  out = put(out, parts.type);
  out = put(out, flags_of(parts));
  out = put_varint(out, parts.group.value);
  out = put_replica(out, parts.replica);
  if (parts.hard_state) out = put_hard_state(out, *parts.hard_state);
  if (parts.log_start) out = put_snapshot(out, *parts.log_start);
  if (parts.announced) out = put_snapshot(out, *parts.announced);
  if (parts.entries > 0) {
    out = put_varint(out, parts.first_index.value);
    out = put_varint(out, parts.entries);
  }
  return out;
}

char* encode_entry_header(const EntryView& entry, char* out) {
  out = put(out, entry.term.value);
  out = put(out,
            static_cast<uint32_t>(entry.data.size()) | (static_cast<uint32_t>(entry.type) << 28));
  return put(out, entry.checksum);
}

std::string segment_file_name(uint64_t id) {
  char digits[kNameDigits];
  const auto end = std::to_chars(digits, digits + kNameDigits, id, 16).ptr;
  const size_t length = static_cast<size_t>(end - digits);
  return std::string(kNameDigits - length, '0').append(digits, length).append(kSegmentSuffix);
}

std::optional<uint64_t> parse_segment_file_name(std::string_view name) {
  if (name.size() != kNameDigits + kSegmentSuffix.size() || !name.ends_with(kSegmentSuffix)) {
    return std::nullopt;
  }
  uint64_t id = 0;
  const auto [end, error] = std::from_chars(name.data(), name.data() + kNameDigits, id, 16);
  if (error != std::errc{} || end != name.data() + kNameDigits || segment_file_name(id) != name) {
    return std::nullopt;
  }
  return id;
}

}  // namespace multiraft::log

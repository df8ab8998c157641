#include "legacy/old_log.h"

#include <algorithm>
#include <charconv>
#include <utility>

#include "base/crc32c.h"
#include "base/field_codec.h"
#include "raft/encoding.h"

namespace multiraft::legacy {
namespace {

constexpr uint64_t kBlockBytes = 4096;
constexpr uint64_t kSegmentBytesMax = uint64_t{1} << 31;
constexpr size_t kHeaderBytes = 64;  ///< Of a segment, and of a batch.
constexpr size_t kEntryHeaderBytes = 16;
constexpr size_t kNameDigits = 16;
constexpr uint32_t kBatchMagic = 0x3142'524d;  // "MRB1"
constexpr uint32_t kEntrySizeMask = 0x0fff'ffff;
constexpr uint32_t kEntryTypeShift = 28;

enum class RecordType : uint8_t { kAppend = 1, kCreate, kRemove, kAnnounce, kCompact, kRewrite };
constexpr uint8_t kHasHardState = 1;
constexpr uint8_t kHasLogStart = 2;
constexpr uint8_t kHasEntries = 4;
constexpr uint8_t kHasAnnounced = 8;

bool parts_fit(RecordType type, uint8_t parts) {
  switch (type) {
    case RecordType::kAppend:
      return parts != 0 && parts < kHasAnnounced;
    case RecordType::kCreate:
    case RecordType::kCompact:
      return parts == kHasLogStart;
    case RecordType::kRemove:
      return parts == 0;
    case RecordType::kAnnounce:
      return parts == kHasAnnounced;
    case RecordType::kRewrite:
      return (parts & kHasLogStart) != 0 && (parts & kHasHardState) != 0 &&
             parts < 2 * kHasAnnounced;
  }
  return false;
}

std::optional<raft::Snapshot> read_position(ByteReader& in) {
  raft::Snapshot position;
  // The index after it must exist.
  if (!raft::decode(in, position) || position.index.value == UINT64_MAX) in.fail();
  return position;
}

std::vector<std::pair<uint64_t, std::string>> segments_among(std::vector<std::string> names) {
  std::vector<std::pair<uint64_t, std::string>> found;
  for (std::string& name : names) {
    if (name.size() <= kNameDigits || name.substr(kNameDigits) != ".seg") continue;
    uint64_t id = 0;
    const char* const end = name.data() + kNameDigits;
    if (std::from_chars(name.data(), end, id, 16).ptr == end) found.emplace_back(id, name);
  }
  std::sort(found.begin(), found.end());
  // Retired segments lose their names in any order: the log is the newest row without a hole.
  size_t from = found.empty() ? 0 : found.size() - 1;
  while (from > 0 && found[from - 1].first + 1 == found[from].first) --from;
  found.erase(found.begin(), found.begin() + static_cast<ptrdiff_t>(from));
  return found;
}

Status damage_at(const env::File& file, uint64_t offset, const std::string& what) {
  return {StatusCode::kCorruption,
          file.path() + ": offset " + std::to_string(offset) + ": " + what};
}

}  // namespace

Result<std::string> read_bytes(env::File& file, uint64_t offset, size_t size) {
  std::string bytes(size, '\0');
  const Result<size_t> read = file.read_at(offset, bytes);
  if (!read) return read.status();
  bytes.resize(*read);
  return bytes;
}

// -- Records.

bool OldGroup::has(const raft::Snapshot& position) const {
  if (position.index == log_start->index) return position.term == log_start->term;
  return position.index.value >= first && position.index <= last_index() &&
         entries[position.index.value - first].term == position.term;
}

void OldGroup::compact(const raft::Snapshot& position) {
  for (; !entries.empty() && first <= position.index.value; ++first) entries.pop_front();
  if (entries.empty()) first = position.index.value + 1;
  log_start = position;
  if (announced && announced->index <= position.index) announced.reset();
}

void OldGroup::reset(const raft::Snapshot& position) {
  entries.clear();
  announced.reset();
  compact(position);
}

bool RecordReplay::apply(std::string_view body, uint32_t records, uint32_t segment,
                         uint32_t offset) {
  ByteReader in(body);
  for (uint32_t i = 0; i < records; ++i) {
    const uint32_t size = in.u32();
    if (size < sizeof size) return false;
    const EntryPlace begin{{}, segment, offset + static_cast<uint32_t>(in.position()), 0};
    ByteReader record(in.bytes(size - sizeof size));
    if (!apply_record(record, begin) || !record.complete()) return false;
  }
  return true;
}

bool RecordReplay::apply_record(ByteReader& in, EntryPlace record) {
  const auto type = static_cast<RecordType>(in.u8());
  const uint8_t parts = in.u8();
  if (in.u16() != 0 || !parts_fit(type, parts)) return false;
  const GroupId id(in.u64());
  const ReplicaId replica(in.u64());
  if (type == RecordType::kRemove || type == RecordType::kCreate) groups_.erase(id);
  if (type == RecordType::kRemove) return true;
  const auto [at, is_new] = groups_.try_emplace(id);
  OldGroup& group = at->second;
  if (is_new) group.replica = replica;
  if (group.replica != replica) return false;
  if ((parts & kHasHardState) != 0 && !raft::decode(in, group.hard_state)) return false;
  const auto log_start = (parts & kHasLogStart) != 0 ? read_position(in) : std::nullopt;
  const auto announced = (parts & kHasAnnounced) != 0 ? read_position(in) : std::nullopt;
  if (in.failed()) return false;
  const bool keeps_entries = type == RecordType::kCompact || type == RecordType::kRewrite;
  if (log_start) keeps_entries ? group.compact(*log_start) : group.reset(*log_start);
  if (announced || type == RecordType::kRewrite) group.announced = announced;
  return (parts & kHasEntries) == 0 || apply_entries(in, record, !keeps_entries, group);
}

bool RecordReplay::apply_entries(ByteReader& in, EntryPlace record, bool truncates,
                                 OldGroup& group) const {
  const uint64_t first = in.u64();
  const uint32_t count = in.u32();
  if (first == 0 || count == 0 || first + count < first) return false;
  while (truncates && !group.entries.empty() && group.last_index().value >= first) {
    group.entries.pop_back();
  }
  for (uint32_t i = 0; i < count; ++i) {
    EntryPlace entry = record;
    entry.offset += static_cast<uint32_t>(in.position());
    entry.term = Term(in.u64());
    entry.data_bytes = in.u32() & kEntrySizeMask;
    in.bytes(sizeof(uint32_t) + entry.data_bytes);
    if (in.failed() || !place(first + i, entry, group)) return false;
  }
  return true;
}

/// A rewrite brings older entries after newer ones, so there may be holes until the end.
bool RecordReplay::place(uint64_t index, const EntryPlace& entry, OldGroup& group) const {
  if (group.log_start && index <= group.log_start->index.value) return true;
  if (group.entries.empty()) group.first = index;
  const uint64_t low = std::min(group.first, index);
  const uint64_t high = std::max(group.last_index().value, index);
  if (high - low >= entries_max_) return false;
  for (; group.first > low; --group.first) group.entries.emplace_front();
  group.entries.resize(high - low + 1);
  group.entries[index - low] = entry;
  return true;
}

Result<std::map<GroupId, OldGroup>> RecordReplay::finish() {
  for (auto& [id, group] : groups_) {
    if (group.log_start && group.entries.empty()) group.first = group.log_start->index.value + 1;
    const bool is_whole = group.log_start && group.first == group.log_start->index.value + 1 &&
                          std::all_of(group.entries.begin(), group.entries.end(),
                                      [](const EntryPlace& entry) { return entry.offset != 0; });
    if (!is_whole) {
      return Status(StatusCode::kCorruption,
                    "group " + to_string(id) + ": a part of its log is missing");
    }
  }
  return std::move(groups_);
}

// -- Segments and batches.

struct OldLog::Batch {
  uint32_t checksum = 0;
  uint64_t sequence = 0;
  uint64_t synced = 0;
  uint64_t needed_segment = 0;
  uint32_t previous = 0;
  uint32_t body_checksum = 0;
  uint32_t body_bytes = 0;
  uint32_t records = 0;
  bool is_footer = false;
};

/// The batches that were read so far.
struct OldLog::Chain {
  Batch last;  ///< With the sequence number 0: there is none.
  size_t segment = 0;
  uint64_t offset = kBlockBytes;  ///< Where the next batch would be.
};

Result<OldLog> OldLog::read(env::FileSystem& fs, const std::string& directory) {
  OldLog log;
  MR_RETURN_IF_ERROR(log.open_segments(fs, directory));
  if (!log.segments_.empty()) MR_RETURN_IF_ERROR(log.replay(directory));
  return log;
}

Status OldLog::open_segments(env::FileSystem& fs, const std::string& directory) {
  auto names = fs.list(directory);
  if (!names) return names.status();
  std::optional<uint64_t> log_id;
  for (const auto& [id, name] : segments_among(std::move(*names))) {
    auto file = fs.open(directory + "/" + name, env::OpenMode::kRead);
    if (!file) return file.status();
    const Result<uint64_t> size = (*file)->size();
    if (!size) return size.status();
    const Result<std::string> read = read_bytes(**file, 0, kHeaderBytes);
    if (!read) return read.status();
    const std::string_view header = *read;
    ByteReader in(header);
    const bool is_intact = header.size() == kHeaderBytes && in.bytes(8) == "mrlogseg" &&
                           in.u32() == 1 &&
                           in.u32() == crc32c(header.substr(16), crc32c(header.substr(0, 12)));
    if (!is_intact) return damage_at(**file, 0, "not a segment of format 1");
    const uint64_t own_id = in.u64();
    const uint64_t own_log = in.u64();
    in.u64();  // The salt.
    const uint64_t bytes = in.u64();
    if (own_id != id || own_log != log_id.value_or(own_log) || bytes > kSegmentBytesMax) {
      return damage_at(**file, 16, "the segment belongs to another log or was renamed");
    }
    log_id = own_log;
    segments_.push_back(
        {id, crc32c(header.substr(16, 24)), std::min(*size, bytes), bytes, std::move(*file)});
  }
  return Status::ok();
}

Status OldLog::replay(const std::string& directory) {
  uint64_t bytes = 0;
  for (const Segment& segment : segments_) bytes += segment.bytes;
  RecordReplay records(bytes / kEntryHeaderBytes);
  Chain chain;
  for (size_t segment = 0; segment < segments_.size(); ++segment) {
    const uint64_t before = chain.last.sequence;
    MR_RETURN_IF_ERROR(follow(segment, chain, records));
    if (chain.last.sequence == before) break;
  }
  MR_RETURN_IF_ERROR(judge_tail(chain));
  // Only the first segment can begin a log that has no batch.
  const uint64_t needed_segment = chain.last.sequence != 0 ? chain.last.needed_segment : 1;
  if (needed_segment < segments_.front().id) {
    return damage_at(*segments_.front().file, 0, "the segment before this one is missing");
  }
  auto groups = records.finish();
  if (!groups) return {groups.status().code(), directory + ": " + groups.status().message()};
  groups_ = std::move(*groups);
  return Status::ok();
}

Result<std::optional<OldLog::Batch>> OldLog::header_at(size_t segment, uint64_t offset) const {
  const Segment& in_file = segments_[segment];
  if (offset + kHeaderBytes > in_file.bytes) return std::optional<Batch>();
  const Result<std::string> bytes = read_bytes(*in_file.file, offset, kHeaderBytes);
  if (!bytes) return bytes.status();
  ByteReader in(*bytes);
  if (in.u32() != kBatchMagic) return std::optional<Batch>();
  Batch batch;
  uint64_t epoch = 0;
  FieldDecoder{in}(batch.checksum, batch.sequence, batch.synced, epoch, batch.needed_segment,
                   batch.previous, batch.body_checksum, batch.body_bytes, batch.records);
  batch.is_footer = in.u8() != 0;
  const bool is_intact = !in.failed() && batch.sequence != 0 &&
                         batch.checksum == crc32c(std::string_view(*bytes).substr(8), in_file.seed);
  return is_intact ? std::optional(batch) : std::nullopt;
}

/// Applies the batches of the segment for as long as they continue the chain. A footer only repeats
/// what the batches before it say.
Status OldLog::follow(size_t segment, Chain& chain, RecordReplay& records) const {
  const Segment& in_file = segments_[segment];
  for (uint64_t offset = kBlockBytes;;) {
    const Result<std::optional<Batch>> header = header_at(segment, offset);
    if (!header) return header.status();
    if (!*header) return Status::ok();
    const Batch& batch = **header;
    const uint64_t body_at = offset + kHeaderBytes;
    const bool follows = chain.last.sequence == 0 || (batch.sequence == chain.last.sequence + 1 &&
                                                      batch.previous == chain.last.checksum);
    if (!follows || body_at + batch.body_bytes > in_file.bytes) return Status::ok();
    const Result<std::string> body = read_bytes(*in_file.file, body_at, batch.body_bytes);
    if (!body) return body.status();
    if (crc32c(*body, in_file.seed) != batch.body_checksum) return Status::ok();
    if (!batch.is_footer && !records.apply(*body, batch.records, static_cast<uint32_t>(segment),
                                           static_cast<uint32_t>(body_at))) {
      return damage_at(*in_file.file, offset, "a record of the batch is malformed");
    }
    offset = (body_at + batch.body_bytes + kBlockBytes - 1) / kBlockBytes * kBlockBytes;
    chain = {batch, segment, offset};
    if (batch.is_footer) return Status::ok();
  }
}

/// What lies behind the chain is a torn tail, unless a batch there says that more had been synced.
Status OldLog::judge_tail(const Chain& chain) const {
  for (size_t segment = chain.segment; segment < segments_.size(); ++segment) {
    uint64_t offset = segment == chain.segment ? chain.offset : kBlockBytes;
    if (segment > chain.segment || !chain.last.is_footer) {
      MR_RETURN_IF_ERROR(judge_size(segment, offset, chain.last.sequence + 1));
    }
    for (; offset < segments_[segment].bytes; offset += kBlockBytes) {
      const Result<std::optional<Batch>> header = header_at(segment, offset);
      if (!header) return header.status();
      if (!*header || (*header)->synced <= chain.last.sequence) continue;
      const bool is_in_next = chain.last.is_footer && segment > chain.segment;
      return damage_at(*segments_[chain.segment + (is_in_next ? 1 : 0)].file,
                       is_in_next ? kBlockBytes : chain.offset,
                       "batch " + std::to_string(chain.last.sequence + 1) +
                           ", which was durable, is damaged or missing");
    }
  }
  return Status::ok();
}

/// A file that was cut must still show that the batch with this number is not at `offset`.
Status OldLog::judge_size(size_t segment, uint64_t offset, uint64_t sequence) const {
  const Segment& in_file = segments_[segment];
  // The last block holds only the trailer.
  if (in_file.bytes + kBlockBytes >= in_file.full_bytes) return Status::ok();
  const Result<std::optional<Batch>> header = header_at(segment, offset);
  if (!header) return header.status();
  const uint64_t body_bytes =
      *header && (*header)->sequence == sequence ? (*header)->body_bytes : 0;
  if (offset + kHeaderBytes + body_bytes <= in_file.bytes) return Status::ok();
  return damage_at(*in_file.file, in_file.bytes,
                   "the file ends here instead of at " + std::to_string(in_file.full_bytes) +
                       ", so confirmed writes may be missing. If it is a copy, copy it again");
}

Result<raft::Entry> OldLog::entry(GroupId group, LogIndex index) const {
  const OldGroup& owner = groups_.at(group);
  const EntryPlace& place = owner.entries.at(index.value - owner.first);
  env::File& file = *segments_[place.segment].file;
  const auto bytes = read_bytes(file, place.offset, kEntryHeaderBytes + place.data_bytes);
  if (!bytes) return bytes.status();
  ByteReader in(*bytes);
  const Term term(in.u64());
  const uint32_t type = in.u32() >> kEntryTypeShift;
  const uint32_t checksum = in.u32();
  const std::string_view data = in.bytes(place.data_bytes);
  const std::string covered = encode_fields(group, index, term, type, place.data_bytes);
  if (in.failed() || type > static_cast<uint32_t>(raft::EntryType::kConfChangeV2) ||
      checksum != crc32c(data, crc32c(covered))) {
    return damage_at(file, place.offset,
                     "entry " + to_string(index) + " of group " + to_string(group) + " is damaged");
  }
  return raft::Entry{term, index, static_cast<raft::EntryType>(type), SharedBytes::copy_of(data)};
}

}  // namespace multiraft::legacy

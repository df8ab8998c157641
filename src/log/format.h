#pragma once
// The bytes of the log on disk (docs/formats/log.md). Pure functions; nothing here does I/O.
//
// A log is a sequence of segment files with ascending ids. A segment has a header block, followed
// by batches that each begin at a block boundary. A batch is a header and the records of one write.
// Decoders never read out of bounds, and fail on malformed data.

#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "multiraft/types.h"
#include "raft/types.h"

namespace multiraft::log {

/// Batches start at multiples of this, so that only whole pages and sectors are written.
inline constexpr uint64_t kBlockBytes = 4096;
/// Size of a segment, a multiple of the block size. Offsets must fit into 32 bits.
inline constexpr uint64_t kSegmentBytesMin = 4 * kBlockBytes;
inline constexpr uint64_t kSegmentBytesMax = uint64_t{1} << 31;
inline constexpr uint32_t kFormatVersion = 2;
inline constexpr size_t kSegmentHeaderBytes = 64;  ///< The header fills the first block.
inline constexpr size_t kBatchHeaderBytes = 64;
inline constexpr size_t kEntryHeaderBytes = 16;
inline constexpr uint32_t kEntrySizeMask = 0x0fff'ffff;  ///< The upper four bits are the type.

constexpr uint64_t round_up_to_block(uint64_t bytes) {
  return (bytes + kBlockBytes - 1) / kBlockBytes * kBlockBytes;
}

/// Identifies one use of a segment file. Each use draws a new salt, so that data of an earlier
/// use fails its checksum (trap 33), and so does the payload of an entry that imitates a
/// batch.
struct SegmentHeader {
  uint64_t id = 0;      ///< 1, 2, ... without gaps.
  uint64_t log_id = 0;  ///< The log it belongs to; other logs refuse it.
  uint64_t salt = 0;
  uint64_t bytes = 0;  ///< File size: kSegmentBytesMin to kSegmentBytesMax.

  /// The start value for the checksums of this segment's batches.
  uint32_t seed() const;
  friend bool operator==(const SegmentHeader&, const SegmentHeader&) = default;
};
void encode(const SegmentHeader& header, char* out);  ///< Writes kSegmentHeaderBytes bytes.
bool decode(std::string_view in, SegmentHeader& header);
/// The format version in a segment header of any version; nullopt if the header is damaged.
std::optional<uint32_t> version_of_segment(std::string_view in);

enum class BatchKind : uint8_t {
  kRecords = 0,
  kFooter = 1,  ///< The index at the end of a segment.
};

struct BatchHeader {
  uint64_t sequence = 0;  ///< Increases by one per batch, over all segments.
  /// All batches up to this one were synced before this one was written. So damage up to there
  /// cannot be a torn write (trap 32).
  uint64_t synced = 0;
  /// A new random number for each open(). If a torn tail is cut off and overwritten, remains of the
  /// old tail do not fit to the new batch, since its epoch differs.
  uint64_t epoch = 0;
  /// Segments with a smaller id are not needed to recover the state after this batch.
  uint64_t needed_segment = 0;
  uint32_t previous = 0;       ///< Checksum of the previous batch; 0 for the first.
  uint32_t body_checksum = 0;  ///< Checksum of the records, with the segment's seed.
  uint32_t body_bytes = 0;
  uint32_t records = 0;
  BatchKind kind = BatchKind::kRecords;
  uint32_t checksum = 0;  ///< Covers all fields above; set by encode and decode.

  uint64_t total_bytes() const { return round_up_to_block(kBatchHeaderBytes + body_bytes); }
  friend bool operator==(const BatchHeader&, const BatchHeader&) = default;
};
/// Also sets header.checksum.
void encode(BatchHeader& header, uint32_t seed, char* out);
/// False if the bytes are not a batch header of the segment with this seed.
bool decode(std::string_view in, uint32_t seed, BatchHeader& header);
/// True for a batch header of this log with a wrong checksum. Distinguishes a torn write from old
/// content.
bool looks_like_batch(std::string_view in, uint64_t sequence);

enum class RecordType : uint8_t {
  kAppend = 1,  ///< Any of: hard state, snapshot that replaces the log, entries.
  kCreate = 2,  ///< A new group whose log begins at `log_start`.
  kRemove = 3,
  kAnnounce = 4,  ///< The snapshot `announced` will be installed.
  kCompact = 5,   ///< Entries up to `log_start` are deleted.
  kRewrite = 6,   ///< A copy of all states of a group and of some of its entries, unchanged.
};
std::string_view record_type_name(RecordType type);

struct EntryView {
  LogIndex index;
  Term term;
  raft::EntryType type = raft::EntryType::kNormal;
  uint32_t checksum = 0;
  std::string_view data;
  size_t offset = 0;  ///< Where the entry's header begins in the decoded bytes.
};

/// A decoded record. Points into the decoded bytes.
struct RecordView {
  RecordType type = RecordType::kAppend;
  GroupId group;
  ReplicaId replica;
  std::optional<raft::HardState> hard_state;
  std::optional<raft::Snapshot> log_start;
  std::optional<raft::Snapshot> announced;
  std::vector<EntryView> entries;
};
/// Decodes the record at `position` and advances `position`. Does not verify entry checksums.
bool decode_record(std::string_view body, size_t& position, RecordView& record);

/// The correct value of EntryView::checksum (raft/entry_checksum.h). It includes group and index,
/// so an entry that is read from a wrong position fails. The log only compares checksums: it writes
/// the one that came with the entry.
uint32_t entry_checksum(GroupId group, const EntryView& entry);
/// Decodes the entry at the start of `in`, header and data. `index` is not stored in the entry.
bool decode_entry(std::string_view in, LogIndex index, EntryView& entry);

/// The parts of a record; null parts are absent.
struct RecordParts {
  RecordType type = RecordType::kAppend;
  GroupId group;
  ReplicaId replica;
  const raft::HardState* hard_state = nullptr;
  const raft::Snapshot* log_start = nullptr;
  const raft::Snapshot* announced = nullptr;
  LogIndex first_index = {};
  uint32_t entries = 0;
  size_t entry_data_bytes = 0;  ///< Sum for all entries.

  /// The entries that follow the head. The caller writes them.
  void set_entries(std::span<const raft::Entry> list);
  size_t bytes() const;       ///< Size of the whole record.
  size_t head_bytes() const;  ///< Size up to the first entry's header.
};
/// Writes everything before the first entry, head_bytes() bytes, and returns the end.
char* encode_record_head(const RecordParts& parts, char* out);
/// Writes the header of an entry, kEntryHeaderBytes bytes. Its data must follow.
char* encode_entry_header(const EntryView& entry, char* out);

std::string segment_file_name(uint64_t id);
/// The id in the file name of a segment in use; nullopt for any other name.
std::optional<uint64_t> parse_segment_file_name(std::string_view name);
inline constexpr std::string_view kSegmentSuffix = ".seg";
inline constexpr std::string_view kSpareSuffix = ".spare";  ///< Waits to be reused.
inline constexpr std::string_view kNewSuffix = ".new";      ///< Being filled with zeros.

}  // namespace multiraft::log

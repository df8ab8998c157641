#pragma once
// Reads a worker's log of format 1 (docs/formats/legacy.md). Writes nothing. All calls block.

#include <cstdint>
#include <deque>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "base/bytes.h"
#include "env/file_system.h"
#include "multiraft/status.h"
#include "multiraft/types.h"
#include "raft/types.h"

namespace multiraft::legacy {

/// Where an entry is stored.
struct EntryPlace {
  Term term;
  uint32_t segment = 0;  ///< Counted from the oldest one.
  uint32_t offset = 0;   ///< 0: the entry has not been found yet.
  uint32_t data_bytes = 0;
};

/// What the records of one group have come to.
struct OldGroup {
  ReplicaId replica;
  raft::HardState hard_state;
  std::optional<raft::Snapshot> log_start;  ///< Set once the whole log is read.
  std::optional<raft::Snapshot> announced;
  uint64_t first = 1;  ///< Index of entries.front().
  std::deque<EntryPlace> entries;

  LogIndex last_index() const { return LogIndex(first + entries.size() - 1); }
  /// True if the log begins at this position or has its entry.
  bool has(const raft::Snapshot& position) const;
  /// Drops the entries up to the position, and lets the log begin there.
  void compact(const raft::Snapshot& position);
  /// Drops all entries and the announcement, and lets the log begin at the position.
  void reset(const raft::Snapshot& position);
};

/// Applies records, in the order of the log.
class RecordReplay {
 public:
  /// No group has more than `entries_max` entries, which bounds the memory that bad indexes take.
  explicit RecordReplay(uint64_t entries_max) : entries_max_(entries_max) {}

  /// `body` lies at `offset` of `segment`. False if one of its `records` is malformed.
  bool apply(std::string_view body, uint32_t records, uint32_t segment, uint32_t offset);
  /// kCorruption names a group whose log has no beginning, or a hole.
  Result<std::map<GroupId, OldGroup>> finish();

 private:
  bool apply_record(ByteReader& in, EntryPlace record);
  bool apply_entries(ByteReader& in, EntryPlace record, bool truncates, OldGroup& group) const;
  bool place(uint64_t index, const EntryPlace& entry, OldGroup& group) const;

  const uint64_t entries_max_;
  std::map<GroupId, OldGroup> groups_;
};

/// Keeps 24 bytes per entry in memory, and the segments open.
class OldLog {
 public:
  /// Leaves out a torn tail. kCorruption: something that was durable is damaged or missing.
  static Result<OldLog> read(env::FileSystem& fs, const std::string& directory);

  std::map<GroupId, OldGroup>& groups() { return groups_; }
  /// Reads and verifies an entry that the group has. Entry::checksum is not set.
  Result<raft::Entry> entry(GroupId group, LogIndex index) const;

 private:
  struct Segment {
    uint64_t id = 0;
    uint32_t seed = 0;
    uint64_t bytes = 0;       ///< As far as the file goes.
    uint64_t full_bytes = 0;  ///< The size with which it was created.
    std::unique_ptr<env::File> file;
  };
  struct Batch;
  struct Chain;

  Status open_segments(env::FileSystem& fs, const std::string& directory);
  Status replay(const std::string& directory);
  Status follow(size_t segment, Chain& chain, RecordReplay& records) const;
  Status judge_tail(const Chain& chain) const;
  Status judge_size(size_t segment, uint64_t offset, uint64_t sequence) const;
  Result<std::optional<Batch>> header_at(size_t segment, uint64_t offset) const;

  std::vector<Segment> segments_;
  std::map<GroupId, OldGroup> groups_;
};

/// Reads `size` bytes; fewer only at the end of the file.
Result<std::string> read_bytes(env::File& file, uint64_t offset, size_t size);

}  // namespace multiraft::legacy

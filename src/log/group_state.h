#pragma once
// One group of the log in memory: its states, the positions of its entries, and the newest entries
// themselves.
//
// The index takes 8 bytes per entry; terms and segments are stored as runs. The cached entries are
// always the newest ones. Used on the owner's thread, but see log.h for the methods of GroupLog. Of
// what these read, the log changes on its own only the positions of entries and the cache.

#include <absl/container/flat_hash_map.h>

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "log/entry_read.h"
#include "log/footer.h"
#include "log/format.h"
#include "log/index_runs.h"
#include "log/log.h"
#include "log/segment_table.h"
#include "log/tail.h"

namespace multiraft::log {

/// Position of an entry's header.
struct Location {
  uint64_t segment = 0;
  uint32_t offset = 0;
  friend auto operator<=>(const Location&, const Location&) = default;
};

/// An entry without its data.
struct EntryMeta {
  LogIndex index;
  Term term;
  raft::EntryType type = raft::EntryType::kNormal;
  uint32_t data_bytes = 0;
};

/// The segments with the newest records of a group's states; 0: none.
struct StateSegments {
  uint64_t hard_state = 0;
  uint64_t log_start = 0;
  uint64_t announced = 0;
};

/// What GroupLog::bytes() adds for each entry to the size of its data; see raft::entry_bytes().
inline constexpr uint64_t kCountedOverhead = 24;

class OldEntries;

/// Shared by all groups of one log.
struct GroupContext {
  env::Executor* owner = nullptr;  ///< Null for tools that only read.
  SegmentTable segments;
  uint64_t cache_bytes = 0;
  /// Recovery keeps the newest entries that it reads while `cache_bytes` is below this.
  uint64_t scan_cache_bytes = 0;
  uint64_t cache_misses = 0;
  /// Sum of GroupState::memory_bytes(). Adding up ten thousand groups would pause the worker.
  uint64_t index_bytes = 0;
  /// Reads entries that are not cached. Null: GroupLog::entries() reads them itself and blocks.
  OldEntries* old_entries = nullptr;
  /// Called if an entry of the log cannot be read: kCorruption, or the error of the disk. The
  /// reader gets the same status. May be null, for tools that only read.
  std::function<void(const Status&)> on_unreadable;
  uint64_t entries = 0;  ///< Sum for all groups.
  uint64_t bytes = 0;    ///< The same, as GroupLog::bytes() counts.
};

class GroupState final : public GroupLog {
 public:
  GroupState(GroupId group, GroupContext& context);
  /// Releases everything that it holds in the segments.
  ~GroupState() override;
  GroupState(const GroupState&) = delete;
  GroupState& operator=(const GroupState&) = delete;

  // -- GroupLog.
  GroupId group() const override { return group_; }
  ReplicaId replica() const override { return replica_; }
  const raft::Snapshot& log_start() const override { return *log_start_; }
  std::vector<LogIndex> conf_change_indexes(LogIndex low, LogIndex high) const override;
  std::shared_ptr<const raft::Snapshot> announced_install() const override { return announced_; }
  uint64_t bytes() const override { return bytes_; }
  uint64_t data_bytes(LogIndex low, LogIndex high) const override;
  LogIndex last_index_in_oldest(uint64_t segments) const override;
  raft::InitialState initial_state() const override;
  Result<std::vector<raft::Entry>> entries(LogIndex low, LogIndex high, size_t bytes_max) override;
  Result<std::vector<raft::Entry>> entries_now(LogIndex low, LogIndex high,
                                               size_t bytes_max) override;
  bool has_conf_change(LogIndex low, LogIndex high) const override;
  Result<Term> term(LogIndex index) const override;
  LogIndex first_index() const override { return LogIndex(first_); }
  LogIndex last_index() const override { return LogIndex(end() - 1); }
  Result<std::shared_ptr<const raft::Snapshot>> snapshot() override;

  /// Start value of its entries' checksums.
  uint32_t checksum_seed() const { return checksum_seed_; }
  /// kCorruption if an entry differs from what it was when its checksum was computed.
  Status changed_in_memory(LogIndex index, std::string_view when) const;

  // -- Reading entries that are not cached.
  /// Plans to read entries in [low, high) that are not cached and lie in one segment: about
  /// `bytes_max` bytes, at least one entry. Has no places if there is none.
  EntryRead plan_read(LogIndex low, LogIndex high, size_t bytes_max) const;
  /// The positions of [low, high), cached or not, as far as they lie in one segment and are not too
  /// scattered.
  EntryRead locate(LogIndex low, LogIndex high) const;
  /// True if every entry of `read` is still where that says.
  bool holds(const EntryRead& read) const;
  /// The same, but only for entry number i.
  bool is_at(const EntryRead& read, size_t i) const;
  bool is_cached(LogIndex index) const { return index.value >= cache_begin(); }

  // -- Changes. `segment` is the segment with the record that makes the change.
  void set_created(ReplicaId replica, uint64_t segment) {
    replica_ = replica;
    created_segment_ = segment;
  }
  void set_hard_state(const raft::HardState& state, uint64_t segment);
  /// Sets only the start of the log; entries stay.
  void set_log_start(std::shared_ptr<const raft::Snapshot> log_start, uint64_t segment);
  void set_announced(std::shared_ptr<const raft::Snapshot> snapshot, uint64_t segment);
  /// Removes all entries; the log now starts after `log_start`.
  void reset(std::shared_ptr<const raft::Snapshot> log_start, uint64_t segment);
  /// Adds the next entry, also to the cache.
  void append(const raft::Entry& entry, Location location);
  /// Removes all entries from `index` on.
  void truncate_from(LogIndex index);
  /// Removes all entries up to and including `index`.
  void drop_through(LogIndex index);
  /// The entries from `low` on that are still in segment `from` have moved to `to`.
  void relocate(uint64_t from, uint64_t to, LogIndex low, const std::vector<uint32_t>& offsets);

  // -- Recovery. Records may contain entries whose predecessors come in later records, so the index
  // may have gaps until finish_recovery() (docs/formats/log.md, "Rewriting").
  /// Like append() and relocate(), but gaps are allowed. The segments hold at most `holes_max`
  /// entries. With `scanned`, the whole entry, it stays in the cache if
  /// GroupContext::scan_cache_bytes allows.
  void recover_entry(const EntryMeta& entry, Location location, uint64_t holes_max,
                     const EntryView* scanned = nullptr);
  /// For a group whose creation lies before the recovered records.
  void set_replica(ReplicaId replica) { replica_ = replica; }
  /// Applies the summary of one segment. False if it is impossible.
  bool recover_footer(const FooterGroup& footer, uint64_t segment, uint64_t holes_max);
  /// Ends the recovery. kCorruption if something is missing.
  Status finish_recovery();

  // -- Copying from old segments.
  const raft::HardState& hard_state() const { return hard_state_; }
  const StateSegments& state_segments() const { return states_in_; }
  /// The first range [low, high) of entries from `from` on that lies in `segment`.
  std::optional<std::pair<LogIndex, LogIndex>> entries_in(uint64_t segment, LogIndex from) const;
  Location location(LogIndex index) const;
  /// The summary of this group's records in `segment`. States that still are where `rewritten` says
  /// have copies in it.
  FooterGroup footer(uint64_t segment, const StateSegments& rewritten) const;
  /// Adds copied entries: those from `low` on that still lie in `from`, with copies at `offsets`.
  void add_rewritten(FooterGroup& footer, uint64_t from, LogIndex low,
                     const std::vector<uint32_t>& offsets) const;
  /// States that still are where `from` says now count as recorded in `to`, which has copies.
  void move_states(const StateSegments& from, uint64_t to);
  /// Notes that `segment` has a record of this group.
  void note_record_in(uint64_t segment) {
    if (std::exchange(recorded_in_, segment) != segment) {
      context_.segments.at(segment).groups.push_back(group_);
    }
  }

  /// Removes entries before `end` from the cache.
  void evict_before(Location end);
  /// Memory in bytes, without what GroupContext::cache_bytes counts.
  size_t memory_bytes() const;

 private:
  struct Ref {
    uint32_t offset = 0;
    uint32_t size_and_type = 0;  ///< The same as in the entry's header.

    Ref() = default;
    Ref(uint32_t at, const EntryMeta& entry)
        : offset(at), size_and_type(entry.data_bytes | (static_cast<uint32_t>(entry.type) << 28)) {}
    uint32_t data_bytes() const { return size_and_type & kEntrySizeMask; }
    raft::EntryType type() const { return static_cast<raft::EntryType>(size_and_type >> 28); }
  };
  struct Cached {
    SharedBytes data;
    uint32_t checksum = 0;

    uint64_t memory_bytes() const { return data.memory_bytes() + sizeof *this; }
  };
  std::optional<env::Visit> visit_owner() const;
  uint64_t end() const { return first_ + refs_.size(); }
  uint64_t cache_begin() const { return end() - cache_.size(); }
  const Ref& ref(uint64_t index) const { return refs_[index - first_]; }
  void drop_live(uint64_t low, uint64_t high);
  void drop_cached_front(size_t n);
  void drop_cached_back(size_t n);
  void clear_entries();
  /// The entry at `index` was replaced: updates the list of configuration changes.
  void note_type(uint64_t index, raft::EntryType type);
  void place(const EntryMeta& entry, Location location);
  /// The entry that was just placed at the end.
  void cache_scanned(const EntryView* scanned);
  void count_entry(uint32_t data_bytes);
  /// Updates GroupContext::index_bytes. Call it after memory_bytes() may have changed.
  void count_memory();
  void add_to_footer(FooterGroup& footer, uint64_t index, uint32_t offset) const;
  Result<std::vector<raft::Entry>> collect_entries(LogIndex low, LogIndex high, size_t bytes_max,
                                                   bool wait);
  /// The end of a part of [low, high) with about `bytes_max` bytes; at least one entry.
  uint64_t end_within(uint64_t low, uint64_t high, size_t bytes_max) const;
  /// Reports `why` to the log, which then fails, and returns it.
  Status unreadable(Status why) const;
  /// Appends the entries [low, high) from the cache to `entries`.
  Status cached_entries(uint64_t low, uint64_t high, std::vector<raft::Entry>& entries) const;

  GroupContext& context_;
  const GroupId group_;
  const uint32_t checksum_seed_;
  ReplicaId replica_;
  raft::HardState hard_state_;
  std::shared_ptr<const raft::Snapshot> log_start_;
  std::shared_ptr<const raft::Snapshot> announced_;
  StateSegments states_in_;
  uint64_t recorded_in_ = 0;  ///< The newest segment with a record of the group.
  uint64_t created_segment_ = 0;

  uint64_t first_ = 1;  ///< Index of refs_[0].
  Tail<Ref> refs_;
  IndexRuns<uint64_t> terms_;
  IndexRuns<uint64_t> segments_;  ///< 0: a gap, during recovery.
  std::vector<uint64_t> conf_changes_;
  Tail<Cached> cache_;
  uint64_t bytes_ = 0;
  size_t counted_memory_bytes_ = 0;
};

using GroupMap = absl::flat_hash_map<GroupId, std::unique_ptr<GroupState>>;

/// Null if there is none.
inline GroupState* find_group(const GroupMap& groups, GroupId group) {
  const auto found = groups.find(group);
  return found == groups.end() ? nullptr : found->second.get();
}

}  // namespace multiraft::log

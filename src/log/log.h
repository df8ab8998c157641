#pragma once
// The write-ahead log of one node, shared by all of its groups. It stores their entries and hard
// states with one write and one sync per turn (design: docs/formats/log.md).
//
// Threads: the owner's executor makes all calls and receives all callbacks. close() may also be
// called after that executor has ended. Only open(), close() and GroupLog::entries_now() wait for
// the disk. Another executor may make calls during an env::Visit. It needs none for
// durable_sequence(), or for the GroupLog of a group that it alone changes.
//
// After a crash the log has everything that a durable callback reported, and possibly, in order,
// some records staged after that. It never has a record without all earlier ones of the same
// log.

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <vector>

#include "base/latency_buckets.h"
#include "base/limits.h"
#include "base/task.h"
#include "env/env.h"
#include "multiraft/status.h"
#include "multiraft/types.h"
#include "raft/storage.h"
#include "raft/types.h"

namespace multiraft::log {

enum class WriterKind : uint8_t {
  kAuto,    ///< io_uring if it works, else pwrite.
  kPwrite,  ///< pwrite and fdatasync.
  kUring,   ///< io_uring, O_DIRECT, RWF_DSYNC; else open() fails.
};

struct LogOptions {
  /// For this log only; created if it does not exist. Only one process at a time can open it.
  std::string directory;
  /// Segments are created and deleted as a whole. Large ones need fewer footers and renames but
  /// more disk space. No record can be larger than a segment, so a log refuses to open with a size
  /// that is too small for its largest records. Applies to segments created from now on.
  uint64_t segment_bytes = limits::kLogSegmentBytes;
  /// Up to this many segments are kept even if little in the oldest is needed. Above it, the rest
  /// of the oldest is copied so that it can be deleted. Lower: less disk space, more writing.
  uint32_t segments_kept = 3;
  /// How many unneeded segments are kept for reuse: overwriting costs half as much as
  /// allocating.
  uint32_t spares_max = 2;
  /// Memory for the newest entries of all groups. Older entries, for lagging members and slow state
  /// machines, are read from the disk.
  uint64_t cache_bytes = limits::kLogCacheBytes;
  /// Multiplies the simultaneous reads of old entries, and how much is copied between two syncs.
  uint32_t concurrency = 1;
  WriterKind writer = WriterKind::kAuto;
  /// How much of the newest log open() reads and verifies completely. For older segments it reads
  /// only the footers; they are verified later in the background, and damage found then is fatal.
  /// Higher: a longer start, but old damage is found before anything is served.
  uint64_t full_scan_bytes = 4 * limits::kLogSegmentBytes;
  std::string thread_name = "log";  ///< Prefix of the names of the log's threads.
};

/// One record of one group: the contents of one raft::StorageAppend.
struct GroupAppend {
  GroupId group;
  std::optional<raft::HardState> hard_state;
  /// Replaces the whole log of the group: first_index becomes snapshot->index + 1.
  std::shared_ptr<const raft::Snapshot> snapshot;
  /// They replace the log from entries.front().index on. No gap to existing entries.
  std::span<const raft::Entry> entries;
  /// True if someone waits for durability. A commit index alone can wait for the next sync.
  bool must_sync = true;
};

/// The log of one group, as the core and the host see it. Includes staged entries, durable or not.
/// entries() never waits for the disk: see raft::Storage and Log::notify_when_read().
class GroupLog : public raft::Storage {
 public:
  virtual GroupId group() const = 0;
  virtual ReplicaId replica() const = 0;
  /// Where the log starts: the position of the last compacted entry or installed snapshot, and the
  /// configuration there.
  virtual const raft::Snapshot& log_start() const = 0;
  /// The entries in [low, high) that change the configuration: their indexes, ascending.
  virtual std::vector<LogIndex> conf_change_indexes(LogIndex low, LogIndex high) const = 0;
  /// A snapshot whose installation was announced (Log::announce_install) but neither completed nor
  /// replaced by a newer one before the crash; null if there is none.
  virtual std::shared_ptr<const raft::Snapshot> announced_install() const = 0;
  /// Size in bytes of the entries in the log, as limits count them.
  virtual uint64_t bytes() const = 0;
  /// Like entries(), but waits for the disk if necessary: for a start, not for a worker's turn.
  virtual Result<std::vector<raft::Entry>> entries_now(LogIndex low, LogIndex high,
                                                       size_t bytes_max) = 0;
  /// Size in bytes of the entries' data in [low, high). Takes time linear in their number.
  virtual uint64_t data_bytes(LogIndex low, LogIndex high) const = 0;
  /// The last entry that lies in one of the oldest `segments` of the log; 0 if none does. The
  /// segment that is being written and the one before it never count.
  virtual LogIndex last_index_in_oldest(uint64_t segments) const = 0;
};

struct WriteStats {
  uint64_t batches = 0, bytes_written = 0, syncs = 0;
  LatencyBuckets sync_latency;
  int64_t sync_ns_max = 0;
};

struct LogStats : WriteStats {
  uint64_t records = 0;
  uint64_t segments = 0, segments_recycled = 0, entries_rewritten = 0;
  uint64_t entries = 0, entry_bytes = 0;       ///< All groups: GroupLog::bytes().
  uint64_t cache_bytes = 0, cache_misses = 0;  ///< Memory of cached entries.
  uint64_t read_bytes = 0;      ///< Memory of entries read from disk but not fetched yet.
  uint64_t index_bytes = 0;     ///< Memory of the index.
  uint64_t torn_bytes_cut = 0;  ///< Cut off by the last open()...
  std::string torn_file;        ///< ... in this segment, from torn_offset on.
  uint64_t torn_offset = 0;
  WriterKind writer = WriterKind::kPwrite;  ///< The one in use.
  std::string writer_note;                  ///< Why it is not io_uring, if that was wanted.
  /// The disk is too full for the next segment. Writes continue while the current one has space,
  /// then wait. The log tries again every second and continues by itself.
  bool no_space = false;
};

/// Number and size of the entries kept for all groups, as GroupLog::bytes() counts them.
struct LogRetained {
  uint64_t entries = 0;
  uint64_t bytes = 0;
};

class Log {
 public:
  virtual ~Log() = default;

  /// Recovers the log in the directory. kCorruption: data that was synced is damaged; the message
  /// names file, offset and, if known, group, and says how to repair it. Other errors come from the
  /// disk. `on_fatal` is called once, on the owner's thread, if a write or sync has failed (trap
  /// 30) or an entry cannot be read; the message then names file, offset and group. After that no
  /// durable callback comes any more, and the process must end.
  static Result<std::unique_ptr<Log>> open(const LogOptions& options, env::Environment& env,
                                           env::Executor& owner, Callback<void(Status)> on_fatal);

  /// All groups that exist in the log.
  virtual std::vector<GroupId> groups() const = 0;
  /// Null if there is none. Valid until remove_group().
  virtual GroupLog* group(GroupId group) = 0;

  /// Creates a group whose log starts at `log_start` (index 0 for a replica that waits for a
  /// snapshot). Usable at once; durable with the next durable callback. kAlreadyExists.
  virtual Result<GroupLog*> create_group(GroupId group, ReplicaId replica,
                                         const raft::Snapshot& log_start) = 0;
  /// Replaces the log of an existing group by that of another replica, which starts at `log_start`.
  /// After a crash one of the two is there. Invalidates the GroupLog that group() returned before.
  virtual GroupLog* replace_group(GroupId group, ReplicaId replica,
                                  const raft::Snapshot& log_start) = 0;
  /// Removes the group and its records. It disappears at once; `durable`, which may be null, comes
  /// when a restart will not find it any more.
  virtual Status remove_group(GroupId group, Callback<void()> durable) = 0;

  /// Adds one record to the current batch. Visible to reads at once. `durable` may be null.
  /// Callbacks come in the order of staging. `append` may be destroyed after the call; payloads of
  /// entries are shared, not copied.
  virtual void stage(const GroupAppend& append, Callback<void()> durable) = 0;
  /// To be called before a state machine installs a snapshot. After a crash before the stage() that
  /// reports the installation, a restart can then complete it. Replaced by a newer snapshot.
  virtual void announce_install(GroupId group, const raft::Snapshot& snapshot,
                                Callback<void()> durable) = 0;
  /// Ends the turn: the current batch is written as soon as the writer is free. During a write
  /// further batches are merged into one (group commit); io_uring writes a large one in parallel.
  /// No effect if nothing is staged. A batch with only must_sync = false records waits a while for
  /// others.
  virtual void flush() = 0;

  /// Entries up to and including log_start.index are no longer needed. `log_start` has the term and
  /// the configuration at that index, which must be in the log. Durable before a segment is
  /// deleted.
  virtual void compact(GroupId group, const raft::Snapshot& log_start) = 0;

  /// As the log approaches this size, it copies more in order to free its oldest segments. It never
  /// refuses a write for that, so the owner must compact() the entries that do not fit.
  virtual void set_segments_max(uint64_t segments) = 0;

  /// `ready` is called on the owner's thread when entries are in memory for which
  /// GroupLog::entries() has answered kUnavailable. Ask for them at once: they are not kept for
  /// long.
  virtual void notify_when_read(std::function<void(GroupId)> ready) = 0;

  /// Bytes that are not durable yet. Callers use it to slow down.
  virtual uint64_t bytes_pending() const = 0;
  /// When the oldest unfinished write was submitted; nullopt if there is none. If it is too old,
  /// the disk hangs and the worker must give up its leaderships (trap 37).
  virtual std::optional<env::MonotonicTime> oldest_pending_write() const = 0;
  /// When the oldest read that a group waits for began; nullopt if there is none. Used in the same
  /// way.
  virtual std::optional<env::MonotonicTime> oldest_pending_read() const = 0;
  /// The newest batch that is durable, and all before it: first what open() found, then what
  /// durable callbacks reported. If a later open() of the directory finds less, the disk has lost
  /// data that it had confirmed, or the directory is an older copy.
  virtual uint64_t durable_sequence() const = 0;
  virtual LogStats stats() const = 0;
  virtual LogRetained retained() const = 0;
  /// Writes everything that is staged and waits for it. No callback comes afterwards.
  virtual void close() = 0;
};

}  // namespace multiraft::log

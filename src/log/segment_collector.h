#pragma once
// Copies needed data out of old segments so that they can be deleted.

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <span>
#include <vector>

#include "base/lifetime.h"
#include "env/blocking_pool.h"
#include "log/copies.h"
#include "log/entry_read.h"
#include "log/group_state.h"
#include "log/record_writer.h"
#include "log/segment_table.h"
#include "multiraft/status.h"

namespace multiraft::log {

/// Segments are deleted in order, once nothing in the oldest is needed. A group that rarely writes
/// would keep the oldest segment, and all after it, for a few entries. Therefore these are copied
/// to the end of the log (docs/formats/log.md, "Rewriting"):
///
///   segment 1  [a a b . . . . .]        2 [. . . .]        3 [. . . .]      4 [. . a a b
///               ^ read, and copied ──────────────────────────────────────────────┘
///   Once the copies are durable the index leads to them, and segments 1 to 3 can go.
///
/// One step copies about 256 KiB. The next step starts when it is durable. Runs on the owner's
/// thread; entries that are not cached are read on `readers`.
class SegmentCollector {
 public:
  struct Callbacks {
    std::function<void()> flush;                ///< Called when a step is staged.
    std::function<void(const Status&)> failed;  ///< Called if data to be copied cannot be read.
  };

  /// Copies nothing until the log has more than `segments_kept` segments, or half of its limit.
  SegmentCollector(const LogOptions& options, env::Executor& owner, env::BlockingPool& readers,
                   const GroupMap& groups, SegmentTable& segments, RecordWriter& records,
                   WritePipeline& pipeline, Copies& copies, Callbacks callbacks);

  /// To be called when some data may no longer be needed. Starts to copy the rest of the oldest
  /// segment if that is worthwhile.
  void collect();
  /// Call this when the log has failed or is closed.
  void stop() { lifetime_.end(); }

  uint64_t entries_copied() const { return entries_copied_; }

 private:
  /// The segment that is being emptied.
  struct Collection {
    uint64_t segment = 0;
    std::vector<GroupId> groups;
    size_t next = 0;
    LogIndex from;  ///< In the log of the next group.
  };
  struct Step;

  bool worth_emptying(uint64_t id) const;
  void next_step();
  bool plan(GroupState& group, Step& step);
  void read(std::shared_ptr<Step> step);
  void copy(const Step& step);
  uint64_t copy_what_is_left(const EntryRead& read, std::span<const raft::Entry> entries);
  uint64_t copy(GroupState& group, std::span<const raft::Entry> entries);
  void on_copy_durable();

  const uint32_t concurrency_;
  const uint32_t segments_kept_;
  const uint64_t segment_bytes_;
  env::Executor& owner_;
  env::BlockingPool& readers_;
  const GroupMap& groups_;
  SegmentTable& segments_;
  RecordWriter& records_;
  WritePipeline& pipeline_;
  Copies& copies_;
  const Callbacks callbacks_;
  std::optional<Collection> collection_;
  /// At most as many bytes as new records have.
  uint64_t bytes_copied_ = 0;
  uint64_t entries_copied_ = 0;
  Lifetime lifetime_;
};

}  // namespace multiraft::log

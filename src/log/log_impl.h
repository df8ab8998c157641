#pragma once
// The implementation of Log: its groups with their index, and the parts that write records to disk.

#include <cstdint>
#include <deque>
#include <functional>
#include <memory>
#include <optional>
#include <span>
#include <vector>

#include "base/lifetime.h"
#include "log/copies.h"
#include "log/group_state.h"
#include "log/log.h"
#include "log/old_entries.h"
#include "log/record_writer.h"
#include "log/recovery.h"
#include "log/segment_collector.h"
#include "log/segment_supply.h"
#include "log/write_pipeline.h"

namespace multiraft::log {

/// Decides the order of events. The actual work is done by parts with one task each:
///
///   stage() ──▶ RecordWriter ──▶ WritePipeline ──▶ disk ──▶ on_written(): durable callbacks
///                  │ segment full      │ waits for a segment        │ what became unnecessary
///                  ▼                   ▼                            ▼
///               SegmentSupply: makes the next one, takes back ◀── SegmentCollector
class LogImpl final : public Log {
 public:
  LogImpl(const LogOptions& options, env::Environment& env, env::Executor& owner,
          Callback<void(Status)> on_fatal);
  ~LogImpl() override;
  Status start();

  std::vector<GroupId> groups() const override;
  GroupLog* group(GroupId group) override { return find_group(groups_, group); }
  Result<GroupLog*> create_group(GroupId group, ReplicaId replica,
                                 const raft::Snapshot& log_start) override;
  GroupLog* replace_group(GroupId group, ReplicaId replica,
                          const raft::Snapshot& log_start) override;
  Status remove_group(GroupId group, Callback<void()> durable) override;
  void stage(const GroupAppend& append, Callback<void()> durable) override;
  void announce_install(GroupId group, const raft::Snapshot& snapshot,
                        Callback<void()> durable) override;
  void flush() override;
  void compact(GroupId group, const raft::Snapshot& log_start) override;
  void set_segments_max(uint64_t segments) override;
  void notify_when_read(std::function<void(GroupId)> ready) override {
    on_read_ = std::move(ready);
  }
  uint64_t bytes_pending() const override { return pipeline_->bytes_pending(); }
  std::optional<env::MonotonicTime> oldest_pending_write() const override {
    return pipeline_->oldest_pending();
  }
  /// Reads for copies do not count, because nobody waits for them.
  std::optional<env::MonotonicTime> oldest_pending_read() const override {
    return old_entries_->oldest();
  }
  uint64_t durable_sequence() const override { return pipeline_->durable_sequence(); }
  LogStats stats() const override;
  LogRetained retained() const override { return {context_.entries, context_.bytes}; }
  void close() override;

 private:
  GroupLog* begin_group(GroupId group, ReplicaId replica, const raft::Snapshot& log_start);
  // -- Opening (log_open.cc).
  Status check_options() const;
  Status adopt(RecoveredLog& found, SegmentMaker& maker);
  Result<std::unique_ptr<JobWriter>> make_writer(const ChainPosition& chain, SegmentMaker& maker);
  Result<std::unique_ptr<env::DirectWriter>> open_directly();
  Status make_durable(const RecoveredLog& found);
  void assemble(const RecoveredLog& found, std::unique_ptr<SegmentMaker> maker,
                std::unique_ptr<JobWriter> writer);

  // -- Staging (log_stage.cc).
  GroupState& must_find(GroupId group) const;
  void stage_piece(GroupState& group, const raft::HardState* hard_state,
                   const std::shared_ptr<const raft::Snapshot>& snapshot,
                   std::span<const raft::Entry> entries);
  void check_entries(const GroupState& group, std::span<const raft::Entry> entries);
  size_t piece_length(std::span<const raft::Entry> entries) const;

  // -- The order of events (log_impl.cc).
  void start_writes();
  void on_written();
  void drop_segments();
  void evict();
  void evict_old_entries();
  void evict_before(Location end, uint64_t bytes_to_keep);
  void arm_idle_timer();
  void on_idle();
  void verify_next();
  void fail(Status status);
  Status flush_on_close();

  const LogOptions options_;
  env::Environment& env_;
  env::Executor& owner_;
  Callback<void(Status)> on_fatal_;
  std::function<void(GroupId)> on_read_;
  std::unique_ptr<env::FileLock> lock_;
  GroupContext context_;
  GroupMap groups_;
  Copies copies_;

  // Created by start(), in this order.
  std::unique_ptr<env::BlockingPool> readers_;  ///< Threads that read segments.
  std::unique_ptr<OldEntries> old_entries_;
  std::unique_ptr<SegmentSupply> supply_;
  std::unique_ptr<WritePipeline> pipeline_;
  std::unique_ptr<RecordWriter> records_;
  std::unique_ptr<SegmentCollector> collector_;

  std::deque<uint64_t> unverified_;  ///< Segments of which only the footer was read.
  uint64_t evict_segment_ = 0;       ///< No entry in an older segment is cached.
  Location aging_end_;               ///< The end of the log at aging_since_.
  env::MonotonicTime aging_since_;
  uint64_t segments_recycled_ = 0;
  LogStats opened_;  ///< Only the results of open(); the rest is 0.
  bool idle_timer_set_ = false;
  env::MonotonicTime last_activity_;
  bool failed_ = false;
  Lifetime lifetime_;  ///< Ends with close().
};

}  // namespace multiraft::log

#pragma once
// Adds segments and points to a chain, and gives them their times.

#include <cstdint>
#include <optional>
#include <span>
#include <string>

#include "backup/agent/segment_writer.h"
#include "backup/agent/workplace.h"
#include "backup/change_reader.h"
#include "backup/snapshot_holder.h"

namespace multiraft::agent {

/// Where a chain can be continued.
struct ChainEnd {
  Point point;
  std::string position;
  uint64_t known_until_ms = 0;  ///< The chain has all changes before this time, at least.
};

/// Blocks, and waits through failures of the storage; one thread at a time.
class ChainWriter {
 public:
  /// `place` outlives it.
  explicit ChainWriter(Workplace& place) : place_(place) {}

  /// Begins a segment without a base.
  Status continue_after(ChainEnd end);
  /// Begins the segment of a base. It continues the chain if there is one.
  Status begin_base(const RunId& base, const backup::Snapshot& snapshot);
  void abandon() { writer_.reset(); }
  bool has_chain() const { return writer_.has_value(); }

  // -- These need a chain.
  Status add(std::span<const backup::KeyChange> changes) { return writer_->add(changes); }
  /// Returns true if it has recorded a gap before the new point.
  Result<bool> write(const backup::Checkpoint& checkpoint);
  /// No key has changed between the last point and this checkpoint, which is not saved.
  void note_idle(const backup::Checkpoint& checkpoint);
  void discard_changes() { writer_->discard_changes(); }
  bool has_changes() const { return writer_->has_changes(); }
  ChainEnd end() const { return {writer_->last(), writer_->position(), known_until_ms_}; }

 private:
  Result<uint64_t> label_of(const std::string& cluster_time);
  bool follows_a_gap(uint64_t time_ms) const;
  Status mark_gap(uint64_t number);
  Status begin_segment(SegmentStart start, uint64_t time_ms);

  Workplace& place_;
  std::optional<SegmentWriter> writer_;
  /// The time of the last checkpoint, saved or idle. A base does not count, because it may fail.
  uint64_t known_until_ms_ = 0;
};

}  // namespace multiraft::agent

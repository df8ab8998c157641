#pragma once
// The segments of a log: which exist, which one is being written, and how much in each is still
// needed.

#include <cstdint>
#include <deque>
#include <memory>
#include <vector>

#include "base/assert.h"
#include "env/file_system.h"
#include "log/format.h"
#include "multiraft/types.h"

namespace multiraft::log {

/// An open segment. Shared, because the owner reads it and the log thread writes it. Only the bytes
/// on disk change.
struct SegmentFile {
  SegmentHeader header;
  std::unique_ptr<env::File> file;
  /// Opened without the page cache, for direct writes; otherwise null.
  std::unique_ptr<env::File> direct;
};

struct Segment {
  std::shared_ptr<SegmentFile> file;  ///< Null while it is being created.
  uint64_t live_bytes = 0;            ///< Entries that a group still has here.
  uint64_t pins = 0;                  ///< Number of starts, hard states, announcements here.
  uint64_t entries = 0;               ///< Approximate number ever written; sizes the footer.
  /// Every group that ever wrote here: these may still need something.
  std::vector<GroupId> groups;
  std::vector<GroupId> removed;  ///< Groups whose removal is recorded here.

  bool needed() const { return live_bytes > 0 || pins > 0; }
};

/// Ids are contiguous, from first_id() to last_id(). Used on the owner's thread only.
class SegmentTable {
 public:
  bool empty() const { return segments_.empty(); }
  size_t size() const { return segments_.size(); }
  /// A goal, which nothing in this class enforces: see Log::set_segments_max().
  uint64_t size_max() const { return size_max_; }
  void set_size_max(uint64_t size) { size_max_ = size; }
  uint64_t first_id() const { return first_id_; }
  uint64_t last_id() const { return first_id_ + segments_.size() - 1; }
  bool contains(uint64_t id) const { return id >= first_id_ && id - first_id_ < segments_.size(); }

  Segment& at(uint64_t id) {
    MR_ASSERT(contains(id));
    return segments_[id - first_id_];
  }
  /// Adds a segment. The first one may have any id, later ones must follow.
  Segment& push_back(uint64_t id) {
    if (segments_.empty()) first_id_ = id;
    MR_ASSERT(id == first_id_ + segments_.size());
    return segments_.emplace_back();
  }
  void pop_front() {
    MR_ASSERT(!segments_.empty() && !segments_.front().needed());
    segments_.pop_front();
    ++first_id_;
  }

  /// Removes the newest segment, which must be unused.
  void pop_back() {
    MR_ASSERT(segments_.size() > 1 && !segments_.back().needed());
    segments_.pop_back();
  }

  /// The segment of the next batch.
  uint64_t active_id() const { return active_id_; }
  void begin_next() { ++active_id_; }
  /// The oldest segment that is needed, according to the last advance_needed(). Older ones can be
  /// deleted once a batch that says so is durable.
  uint64_t needed_id() const { return needed_id_; }
  void advance_needed() {
    while (needed_id_ < active_id_ && !at(needed_id_).needed()) ++needed_id_;
  }
  /// Sets what recovery found.
  void set_positions(uint64_t active_id, uint64_t needed_id) {
    active_id_ = active_id;
    needed_id_ = needed_id;
  }

  void add_live(uint64_t id, uint64_t bytes, uint64_t entries = 1) {
    Segment& segment = at(id);
    segment.live_bytes += bytes;
    segment.entries += entries;
    live_bytes_ += bytes;
  }
  void drop_live(uint64_t id, uint64_t bytes) {
    Segment& segment = at(id);
    MR_ASSERT(segment.live_bytes >= bytes);
    segment.live_bytes -= bytes;
    live_bytes_ -= bytes;
  }
  /// `slot` holds the segment of some state (0: none). Changes it to `id` and updates the counts.
  void move_pin(uint64_t& slot, uint64_t id) {
    if (slot != 0) {
      Segment& segment = at(slot);
      MR_ASSERT(segment.pins > 0);
      --segment.pins;
    }
    if (id != 0) ++at(id).pins;
    slot = id;
  }
  uint64_t live_bytes() const { return live_bytes_; }

 private:
  std::deque<Segment> segments_;
  uint64_t size_max_ = UINT64_MAX;
  uint64_t first_id_ = 0;
  uint64_t active_id_ = 0;
  uint64_t needed_id_ = 0;
  uint64_t live_bytes_ = 0;
};

}  // namespace multiraft::log

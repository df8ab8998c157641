#pragma once
// Where the revisions of a group go on when nobody knows the last one that was given out.

#include <algorithm>
#include <cstdint>

#include "base/revision_clock.h"
#include "kv/types.h"

namespace multiraft::kv {

/// More than a group can have been written to since its last known revision.
inline constexpr uint64_t kRevisionsSkipped = uint64_t{1} << 40;

/// `now_ms`: since 1970; also below.
inline Revision revision_by_clock(uint64_t now_ms) {
  return Revision(clock_revision(now_ms, kGroupRevisionsPerMs));
}

/// The same for an etcd store.
inline Revision store_revision_by_clock(uint64_t now_ms) {
  return Revision(clock_revision(now_ms, kStoreRevisionsPerMs));
}

/// A floor above `highest` and all that can have followed it, if nobody knows when it was issued.
/// It can be up to a week ahead of the clock, so prefer restore_floor().
inline Revision revision_floor(Revision highest, uint64_t now_ms) {
  const Revision by_clock = revision_by_clock(now_ms);
  const Revision least = highest + kRevisionsSkipped;
  // The saved cluster was itself restored in the last days, or the clock is behind.
  if (by_clock < least) return least + now_ms * kGroupRevisionsPerMs % kRevisionsSkipped;
  return by_clock;
}

/// The same for a range that replaces a lost one, which a restoration may have put ahead of the
/// clock. `other`: a revision of another range of the cluster; 0 if none is known.
inline Revision replacement_floor(Revision other, uint64_t now_ms) {
  return std::max(revision_by_clock(now_ms) + 2 * kRevisionsSkipped, revision_floor(other, now_ms));
}

// -- For a cluster whose state directories were replaced by copies. Its nodes share nothing but the
// time of that restore, and each raises the groups that it has.

/// More than a group is written to between a copy and its restore while it is ahead of the clock.
/// The clock needs 17 minutes for so many revisions.
inline constexpr uint64_t kCopyStep = uint64_t{1} << 32;

/// The revision by the clock, plus as many steps as are needed to be a step above `last`.
inline Revision copy_floor(Revision last, uint64_t restored_ms) {
  const Revision by_clock = revision_by_clock(restored_ms);
  const uint64_t missing = std::max(last + kCopyStep, by_clock).value - by_clock.value;
  return by_clock + (missing + kCopyStep - 1) / kCopyStep * kCopyStep;
}

/// True if the revision is just above a floor of this restore, so that another node has raised it.
/// Raising it again would put it ahead of the clock, and so above the floor of a later restore.
inline bool follows_copy_floor(Revision last, uint64_t restored_ms) {
  // This is less than the clock advances in a second, so the floors of other restores do not count.
  constexpr uint64_t kWritesSinceMax = uint64_t{1} << 18;
  const Revision by_clock = revision_by_clock(restored_ms);
  return last > by_clock && (last.value - by_clock.value) % kCopyStep < kWritesSinceMax;
}

// -- For the restore of a backup.

struct SavedRevisions {
  Revision highest;
  uint64_t taken_ms = 0;
};

/// The revision above which a restored cluster continues. That is the revision by the clock, unless
/// the saved cluster can have come near it. Then it is the most that this cluster can have reached
/// by now, which rises half as fast as the clock. That is still faster than a group is written to,
/// so later restores get higher floors, and the clock catches up.
inline Revision restore_floor(SavedRevisions saved, uint64_t now_ms) {
  // The margin is two steps, which a start from copies may have added after the backup. One of them
  // is counted as elapsed time, so that the floor also rises if `taken_ms` is minutes in the
  // future.
  const uint64_t now = revision_by_clock(now_ms).value;
  const uint64_t taken = revision_by_clock(saved.taken_ms).value;
  const bool is_clock_behind = now == 0 || now + 2 * kCopyStep < taken;
  if (is_clock_behind) return revision_floor(saved.highest, now_ms);
  const uint64_t skipped = kCopyStep + (now + 2 * kCopyStep - taken) / 2;
  // The clock has caught up with any lead by then, unless `taken_ms` is wrong.
  if (skipped > 4 * kRevisionsSkipped) return revision_floor(saved.highest, now_ms);
  return std::max(Revision(now), saved.highest + skipped);
}

}  // namespace multiraft::kv

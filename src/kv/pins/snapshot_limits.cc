#include "kv/pins/snapshot_limits.h"

#include <set>

#include "base/small_limits.h"

namespace multiraft::kv {
namespace {

bool is_backup_pin(const Pin& pin) { return pin.facts && pin.facts->is_backup; }

struct SnapshotTally {
  void add(const Pin& part) {
    ids.insert(part.id);
    bytes += encoded_bytes(part);
  }

  std::set<uint64_t> ids;
  size_t bytes = 0;
};

struct RangeTally {
  explicit RangeTally(std::span<const Pin> parts) {
    for (const Pin& part : parts) {
      if (!part.is_feed()) (is_backup_pin(part) ? backups : others).add(part);
    }
  }

  bool have_backups_own_places() const { return backups.ids.size() <= kBackupSnapshotsMax; }
  /// Backups beyond their own places compete with all other snapshots.
  bool exceeds_shared_places(size_t more, size_t more_bytes) const {
    if (!have_backups_own_places()) {
      more += backups.ids.size() - kBackupSnapshotsMax;
      more_bytes += backups.bytes;
    }
    return others.ids.size() + more > limit_of("snapshots per range", kSnapshotsMax) ||
           others.bytes + more_bytes > kSnapshotBytesMax;
  }

  SnapshotTally backups;
  SnapshotTally others;
};

}  // namespace

bool exceeds_snapshot_limits(const Pin& added, std::span<const Pin> parts) {
  SnapshotTally own;
  for (const Pin& part : parts) {
    if (!part.is_feed() && part.owner != 0 && part.owner == added.owner) own.add(part);
  }
  if (own.ids.size() > kSnapshotsPerOwnerMax || own.bytes > kSnapshotBytesPerOwnerMax) return true;
  const RangeTally all(parts);
  if (is_backup_pin(added) && all.have_backups_own_places()) return false;
  return all.exceeds_shared_places(0, 0);
}

bool has_no_room_for_snapshots(const RangeDescriptor& range) {
  const Pin whole{.start = range.start, .end = range.end, .facts = SnapshotFacts()};
  return RangeTally(range.pins.parts()).exceeds_shared_places(1, encoded_bytes(whole));
}

}  // namespace multiraft::kv

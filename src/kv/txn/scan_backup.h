#pragma once
// Makes the backup of a range from the pages of a scan at a snapshot of the keyspace. Such a backup
// has only the keys, which is all that a restore loads.

#include <cstdint>
#include <memory>
#include <string>

#include "kv/kv_engine.h"
#include "kv/snapshot_format.h"
#include "multiraft/state_machine.h"

namespace multiraft::kv {

/// Turns consecutive pages into the chunks of a backup.
class PageEncoder {
 public:
  /// No key may have an ETag above the revision of `position`.
  explicit PageEncoder(Position position);

  /// Appends the page to `chunk`. That adds nothing for an empty page between two others.
  void add(const ScanPage& page, std::string& chunk);
  /// True once the last page has been added.
  bool has_ended() const { return has_ended_; }
  /// The `start` of the request for the next page.
  const std::string& next_key() const { return next_key_; }
  const Position& position() const { return encoder_.position(); }

 private:
  SnapshotEncoder encoder_;
  std::string next_key_;
  std::string stored_;  ///< A member, so that its memory is reused.
  bool has_begun_ = false;
  bool has_ended_ = false;
};

/// Reads the keys that the range owns now, with the values that they have in the snapshot with this
/// Pin::id. `index` and `term` are the current position of the replica.
///
/// Fails with pin_missing(), or with kUnavailable if the range has not claimed its keys yet. The
/// reader fails if the snapshot ends, or if the replica loses keys that it has yet to read.
Result<std::unique_ptr<SnapshotReader>> backup_at_snapshot(std::shared_ptr<const KvReader> keys,
                                                           uint64_t snapshot, LogIndex index,
                                                           Term term);

}  // namespace multiraft::kv

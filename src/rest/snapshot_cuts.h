#pragma once
// POST /v1/ranges/cut on top of a snapshot of the keyspace. The node that has made the snapshot is
// the keeper of all views. A view is only a span of keys, which is read through the router, so it
// keeps its boundaries when its range splits, merges or moves.

#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "base/lifetime.h"
#include "base/mutex.h"
#include "keyspace/history/snapshots.h"
#include "kv/txn/scan_backup.h"
#include "service/group_backup.h"

namespace multiraft::rest {

/// The cuts of one node. Thread-safe; `router` is always that of the calling worker. They are lost
/// when the node stops, and their snapshots then expire.
class SnapshotCuts {
 public:
  /// A cut ends when it was not read or renewed for this long, or when there are too many.
  static constexpr uint32_t kTtlSeconds = 900;
  static constexpr size_t kCutsMax = 8;

  struct View {
    keyspace::SnapshotId snapshot;
    kv::Position position;
  };

  /// `ranges` cover the keyspace, in its order. Returns the number of the first one's view; the
  /// others follow it.
  uint64_t keep(keyspace::Router& router, const keyspace::Snapshot& snapshot,
                const std::vector<service::KeyRange>& ranges);
  /// Each view can be taken once, and end_reading() must follow. nullopt if it is gone.
  std::optional<View> take(keyspace::Router& router, GroupId range, uint64_t number);
  /// Releases the snapshot after its last view.
  void end_reading(keyspace::Router& router, const keyspace::SnapshotId& snapshot);
  /// These keep a cut from expiring. The first returns false if the view is gone.
  bool renew(keyspace::Router& router, GroupId range, uint64_t number);
  void renew(keyspace::Router& router, const keyspace::SnapshotId& snapshot);

 private:
  struct Cut {
    keyspace::SnapshotId snapshot;
    std::map<std::pair<GroupId, uint64_t>, kv::Position> unread;
    size_t readers = 0;
    bool is_claimed = false;  ///< It has been read or renewed.
    env::MonotonicTime used;
    env::MonotonicTime renewed;
  };

  Cut* find(env::MonotonicTime now, GroupId range, uint64_t number) MR_REQUIRES(mutex_);

  Mutex mutex_;
  std::map<uint64_t, Cut> cuts_ MR_GUARDED_BY(mutex_);  ///< By SnapshotId::number.
  uint64_t next_view_ MR_GUARDED_BY(mutex_) = 0;
};

/// Reads a view one page ahead of its client, like a service::GroupBackup. On the router's thread.
class CutBackup {
 public:
  using State = service::GroupBackup::State;

  /// `cuts` and `router` outlive it.
  CutBackup(SnapshotCuts& cuts, keyspace::Router& router, SnapshotCuts::View view, Task wake);
  ~CutBackup() { cuts_.end_reading(router_, snapshot_); }

  State next(std::string& piece);

 private:
  void read_ahead();

  SnapshotCuts& cuts_;
  keyspace::Router& router_;
  const keyspace::SnapshotId snapshot_;
  kv::PageEncoder encoder_;
  Task wake_;
  std::optional<service::Reply<service::ScanAnswer>> page_;
  Lifetime lifetime_;
};

}  // namespace multiraft::rest

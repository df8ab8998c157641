#pragma once
// Keeps a cluster restorable to any checkpoint of the last days.

#include <functional>
#include <memory>
#include <optional>

#include "backup/clients.h"
#include "backup/failure.h"
#include "backup/snapshot_holder.h"
#include "base/mutex.h"
#include "continuous/follow_options.h"
#include "continuous/layout.h"
#include "continuous/reporter.h"
#include "storage/storage.h"

namespace multiraft::continuous {

/// It keeps no state besides the location, so it may be killed at any moment and started anywhere.
class Follower {
 public:
  using MakeClients = std::function<std::unique_ptr<backup::Clients>()>;

  /// `storage` outlives it.
  Follower(MakeClients make_clients, storage::Storage& storage, FollowOptions options);

  /// Blocks until a failure that waiting cannot cure. Stands by while another follower is active.
  backup::Failure run();
  /// For a process that is ending. Gives back the snapshot and the turn. Any thread.
  void close();

 private:
  /// Reads the identity of the location, or chooses one for an empty location.
  Status find_identity(ClusterId cluster, Identity& identity, bool& is_stored);
  backup::Failure follow(Reporter& reporter, backup::Clients& clients, const Identity& identity);

  const MakeClients make_clients_;
  storage::Storage& storage_;
  const FollowOptions options_;
  const std::unique_ptr<backup::Clients> clients_;
  backup::SnapshotHolder snapshots_;
  Mutex mutex_;
  std::unique_ptr<Reporter> reporter_ MR_GUARDED_BY(mutex_);
};

}  // namespace multiraft::continuous

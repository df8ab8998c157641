#pragma once
// What the threads of an active agent share: its location, and the cluster.

#include <absl/functional/function_ref.h>

#include <atomic>
#include <cstdint>
#include <optional>
#include <set>
#include <string>

#include "backup/agent/base_pacing.h"
#include "backup/agent/follow_options.h"
#include "backup/agent/history_guard.h"
#include "backup/agent/layout.h"
#include "backup/agent/reporter.h"
#include "backup/clients.h"
#include "backup/storage/storage.h"
#include "base/mutex.h"

namespace multiraft::agent {

/// One for each turn, which ends when its clients are stopped. Any thread may use it.
class Workplace {
 public:
  /// The references outlive it. `lineage` is absent below cluster version 7.
  Workplace(backup::Clients& own_clients, storage::Storage& location, Reporter& own_reporter,
            const FollowOptions& own_options, Identity own_identity, BasePacing& own_pacing,
            std::optional<Lineage> lineage);

  /// Ends the turn if the location has lost its identity, as when its volume was unmounted, or if
  /// it has stayed with another cluster.
  Status check_identity();
  /// Tells the cluster that the file of this point is about to be written, and waits until it
  /// knows. Returns the lineage for a START file. Fails if the file must not be written.
  Result<std::optional<Lineage>> announce(const Point& point);
  /// For a new directory. It is after all others, also those of another agent.
  Result<RunId> next_id(uint64_t time_ms);
  /// Repeats `step` through any failure of the storage, and reports it. Fails when the turn ends,
  /// or if a newer version has written to the location.
  Status persist(absl::FunctionRef<Status()> step);
  /// Waits for the cluster, and fails unless this agent is still the active one. Returns the
  /// cluster's time.
  Result<uint64_t> confirm_turn();

  // -- Retention must not take an archive that is being saved for an abandoned one.
  void begin_saving(const std::string& directory);
  void end_saving(const std::string& directory);
  /// Call it before a catalog is loaded.
  void forget_saved();
  /// The archives that were being saved at any moment since forget_saved().
  std::set<std::string> recently_saved() const;

  backup::Clients& clients;
  env::Environment& env;
  storage::Storage& storage;
  Reporter& reporter;
  const FollowOptions& options;
  const Identity identity;
  const std::string epoch;               ///< For backup::Archive::epoch.
  BasePacing& pacing;                    ///< Only for the thread that saves bases.
  std::atomic<uint64_t> keep_ms{0};      ///< The retention in force.
  std::atomic<uint64_t> latest_ms{0};    ///< The time of the stream's last point.
  std::atomic<uint64_t> clock_falls{0};  ///< How often the stream has seen the clock go back.

 private:
  Status check_history();

  const uint32_t nonce_;
  std::optional<HistoryGuard> guard_;

  mutable Mutex mutex_;
  uint64_t sequence_ MR_GUARDED_BY(mutex_) = 0;
  std::set<std::string> saving_ MR_GUARDED_BY(mutex_);
  std::set<std::string> recent_ MR_GUARDED_BY(mutex_);
};

}  // namespace multiraft::agent

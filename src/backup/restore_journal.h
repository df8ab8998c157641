#pragma once
// One run's access to the cluster's record of a restore.

#include <cstdint>
#include <span>

#include "backup/restore_json.h"
#include "kv/types.h"
#include "multiraft/client.h"
#include "multiraft/status.h"
#include "registry/restore.h"

namespace multiraft::backup {

/// True if the restore was begun with this Source::edition().
bool has_edition(const registry::RestoreRecord& restore, uint64_t edition);

/// Call read() first. A step returns kConflict if this run is no longer the current one.
/// Blocks; one thread.
class RestoreJournal {
 public:
  /// `client` outlives it.
  explicit RestoreJournal(client::Client& client) : client_(client) {}

  Status read();
  // The next three describe the cluster as read() has found it.
  const registry::Restores& restores() const { return restores_; }
  /// Null if all restores have ended.
  const registry::RestoreRecord* unfinished() const;
  /// Null if this source has not been restored before.
  const registry::RestoreRecord* latest_of(const registry::RestoreSource& source) const;

  /// True if the cluster has a restore whose record was lost. It is not among the others, because
  /// it cannot be resumed: start() replaces it, and abandon() ends it.
  bool has_adopted() const { return adopted_run_ != 0; }

  /// Begins a restore, or takes over the unfinished one. Returns the floor for the pieces of this
  /// run, which is at least `floor_min`.
  Result<kv::Revision> start(const registry::RestoreSource& source, registry::RestoreScope scope,
                             uint64_t files, kv::Revision floor_min, uint64_t edition = 0);
  /// Instead of start(): lets advance() act for the run of another process.
  void join(uint64_t run) { run_ = run; }
  /// Continues this run under a higher number, and returns that as the new floor.
  Result<kv::Revision> renumber(const registry::RestoreSource& source, kv::Revision floor_min);
  /// Does nothing without start(), because the restore of a single store has no record.
  Status advance(registry::RestorePosition position);
  Status finish();
  /// Ends the unfinished restore, which must exist, without completing it.
  Status abandon();
  /// The same for the restore that this run has started, unless another run has taken it over.
  Status withdraw();
  /// Adds to the cluster's former ports of stores. It needs neither read() nor start().
  Status reserve_ports(std::span<const uint32_t> ports);

 private:
  Status record(const registry::UpdateRestore& update);

  client::Client& client_;
  registry::Restores restores_;
  uint64_t adopted_run_ = 0;
  uint64_t run_ = 0;
  uint64_t edition_ = 0;
};

}  // namespace multiraft::backup

#pragma once
// Notices while an agent runs that another cluster writes to its location.

#include <cstdint>
#include <map>
#include <vector>

#include "backup/agent/layout.h"
#include "backup/agent/reporter.h"
#include "backup/storage/storage.h"
#include "base/mutex.h"

namespace multiraft::agent {

/// One for each turn. Any thread may use it.
class HistoryGuard {
 public:
  /// The references outlive it. `lineage` has the rivals that the turn has begun with, and `nonce`
  /// is that of its directories.
  HistoryGuard(storage::Storage& storage, const Reporter& reporter, Lineage lineage,
               uint32_t nonce);

  /// False if the location has stayed with another cluster. Blocks. It lists two directories, and
  /// reads the segments only if it finds new files that the head lacks.
  Result<bool> owns_location();
  /// True if the cluster has been unreachable since the last check, so that a copy may have taken
  /// its place.
  bool is_overdue() const;
  /// For a segment that was announced after `follows`.
  Lineage lineage(Head follows) const;

 private:
  /// The numbers of change files in the segments that have something unannounced.
  using Strangers = std::map<RunId, size_t>;

  Result<Strangers> find_strangers() const;

  storage::Storage& storage_;
  const Reporter& reporter_;
  const uint32_t nonce_;
  const Head inherited_;

  mutable Mutex mutex_;
  Lineage lineage_ MR_GUARDED_BY(mutex_);
  Strangers judged_ MR_GUARDED_BY(mutex_);
  uint64_t interruptions_ MR_GUARDED_BY(mutex_);  ///< Before the last check.
};

}  // namespace multiraft::agent

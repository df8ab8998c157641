#pragma once
// Shortens the history of a continuous backup at an operator's request. It needs no cluster, and a
// agent may be running.

#include <cstdint>
#include <vector>

#include "backup/agent/obsolete.h"
#include "backup/agent/retention_files.h"
#include "backup/progress.h"

namespace multiraft::agent {

struct ExpiryOptions {
  uint64_t keep_ms = 0;
  uint64_t now_ms = 0;
  bool ignores_holds = false;
};

struct ExpiryPlan {
  uint64_t keep_ms = 0;
  uint64_t recorded_keep_ms = 0;  ///< 0 if none is recorded.
  std::vector<Obsolete> obsolete{};
  std::vector<Point> deleted{};  ///< The restore points that go, oldest first.
  std::vector<Point> kept{};
  /// The holds on files that would otherwise go. With `ignores_holds`, the files go anyway.
  std::vector<HoldFile> holds{};
  bool ignores_holds = false;
  RunId oldest_segment{};
  std::vector<HoldFile> known_holds{};
};

/// Changes nothing. Unlike Retention, it trusts the times of the points, so an operator must see
/// the plan. It keeps the last restore point before the period, and so always the newest one.
Result<ExpiryPlan> plan_expiry(storage::Storage& storage, const Catalog& catalog,
                               const ExpiryOptions& options);
/// Removes the files and then records the period, so it also works in a location that is full.
/// kConflict if a restore has taken a hold on the files since the plan was made. After any failure,
/// the rest of the backup is intact, and a new plan finishes the work.
Status expire(storage::Storage& storage, const ExpiryPlan& plan, const backup::Progress& progress);

}  // namespace multiraft::agent

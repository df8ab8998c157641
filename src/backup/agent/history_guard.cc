#include "backup/agent/history_guard.h"

#include <utility>

#include "backup/agent/catalog.h"
#include "backup/agent/histories.h"

namespace multiraft::agent {

HistoryGuard::HistoryGuard(storage::Storage& storage, const Reporter& reporter, Lineage lineage,
                           uint32_t nonce)
    : storage_(storage),
      reporter_(reporter),
      nonce_(nonce),
      inherited_(reporter.head()),
      lineage_(std::move(lineage)),
      interruptions_(reporter.interruptions()) {}

/// The head is read after each listing, so it has all files of our own in that listing.
Result<HistoryGuard::Strangers> HistoryGuard::find_strangers() const {
  const Result<std::vector<RunId>> ids = list_segments(storage_);
  if (!ids) return ids.status();
  const Head head = reporter_.head();
  Strangers strangers;
  for (const RunId& id : *ids) {
    // If our cluster is the copy, the original's agent continues in the segment that we took over.
    const bool is_inherited = !inherited_.marks.empty() && inherited_.marks.back().names(id);
    if (!is_inherited && head.knows({id})) continue;
    const Result<std::vector<Point>> points = list_points(storage_, id);
    if (!points) return points.status();
    if (!is_inherited || (!points->empty() && !inherited_.knows(points->back()))) {
      strangers[id] = points->size();
    }
  }
  return strangers;
}

Result<bool> HistoryGuard::owns_location() {
  const uint64_t interruptions = reporter_.interruptions();
  Result<Strangers> strangers = find_strangers();
  if (!strangers) return strangers.status();
  Writer writer{.nonce = nonce_};
  {
    const MutexLock lock(mutex_);
    if (*strangers == judged_) {
      interruptions_ = interruptions;
      return true;
    }
    writer.is_uninterrupted = interruptions_ == interruptions;
    writer.lineage = lineage_;
  }
  const Result<Segments> segments = load_segments(storage_, writer.lineage.history);
  if (!segments) return segments.status();
  writer.lineage.follows = reporter_.head();
  Rivalry rivalry = judge_rivalry(*segments, writer);
  if (rivalry.has_lost) return false;
  const MutexLock lock(mutex_);
  lineage_.rivals = std::move(rivalry.rivals);
  judged_ = std::move(*strangers);
  interruptions_ = interruptions;
  return true;
}

bool HistoryGuard::is_overdue() const {
  const uint64_t interruptions = reporter_.interruptions();
  const MutexLock lock(mutex_);
  return interruptions_ != interruptions;
}

Lineage HistoryGuard::lineage(Head follows) const {
  const MutexLock lock(mutex_);
  Lineage lineage = lineage_;
  lineage.follows = std::move(follows);
  return lineage;
}

}  // namespace multiraft::agent

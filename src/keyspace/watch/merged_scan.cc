// The part of MergedWatch that reads current rows: all of them for a first copy, and those that
// have changed when a compact feed catches up. A page leads to the state of its keys at one
// revision, so these keys become a part of their own, which continues from memory at that revision:
//
//   |------ from memory ------|-- page --|---------- still to be scanned ----------|
//
// The new part is joined with its neighbour once both have caught up. The stream thus continues
// during the scan, and every position describes the consumer's copy exactly.

#include <iterator>
#include <utility>

#include "base/coverage.h"
#include "base/small_limits.h"
#include "keyspace/watch/merged_watch.h"

namespace multiraft::keyspace {
namespace {

/// This keeps positions short. It also gives changes priority over the scan, because parts are
/// joined only when the consumer has received all of their changes.
constexpr size_t kUnjoinedPartsMax = 8;
constexpr int64_t kScanNudgeNs = 20 * env::kMillisecond;

}  // namespace

bool MergedWatch::must_scan_wait(PartAt at) {
  if (!at->second.is_scanning() || target_snapshot()) return false;
  PartAt first = at;
  for (size_t left = limit_of("parts behind a scan", kUnjoinedPartsMax, 2); left > 0; --left) {
    if (first == parts_.begin() || (--first)->second.range != at->second.range) return false;
  }
  // A part without changes reports its position only every few seconds, unless it is asked.
  const env::MonotonicTime now = hub_->clock.now();
  if (now >= scan_nudge_at_) {
    scan_nudge_at_ = now + kScanNudgeNs;
    for (; first != at; ++first) {
      const Part& part = first->second;
      if (part.is_open()) sources_.at(part.node).parts->report_position(part.attempt);
    }
  }
  wake_at(scan_nudge_at_);
  note_behind();
  return true;
}

std::vector<DeletedSpan> MergedWatch::spans_deleted_by(PartAt at,
                                                       const kv::ChangesPage& page) const {
  const bool may_have_keys = at->second.is_uncopied() && is_resumed_ && feed_ && feed_->is_compact;
  if (!may_have_keys || page.next == at->first) return page.deleted_spans;
  // The consumer may have applied keys after it stored its position, and a first copy does not
  // mention those that have been deleted since.
  return {{at->first, page.next.value_or(at->second.end), page.through}};
}

void MergedWatch::move_past_scanned_keys(PartAt at, const kv::ChangesPage& page) {
  Part& part = at->second;
  if (page.next || page.through > part.position) part.retry.progress();
  // Later pages are linearizable reads too, so they cannot be older than this one.
  if (part.is_uncopied()) part.position = page.through;
  if (page.next == at->first) {
    part.continue_scan();
    return want_page(at);
  }
  if (page.next) {
    MR_COVERAGE("watch: a scan has several pages");
    const auto rest = add_part(*page.next, part.end, part.marked_position(), /*was_open=*/true);
    if (error_) return;
    rest->second.range = part.range;
    rest->second.continue_scan();
    want_page(rest);
    part.end = *page.next;
  }
  if (!part.is_uncopied()) MR_COVERAGE("watch: a compact feed catches up");
  part.position = page.through;
  part.scan = Scan::kNone;
  part.without_history = 0;
  if (target_snapshot()) return lead_to_snapshot(at);
  pause(at);
}

}  // namespace multiraft::keyspace

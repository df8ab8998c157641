// The part of MergedWatch that reads the changes that a feed has kept, if a member no longer has
// them in memory. They come in the order of their keys, so a part that has read some of its keys
// has a position with several revisions. After the last page it continues from memory.
// merged_scan.cc has what differs for a first copy and for a compact feed.

#include <algorithm>
#include <iterator>
#include <utility>

#include "base/assert.h"
#include "base/coverage.h"
#include "keyspace/history/pin_calls.h"
#include "keyspace/watch/merged_watch.h"
#include "keyspace/watch/position_span.h"
#include "service/administration.h"
#include "service/authorization.h"

namespace multiraft::keyspace {
namespace {

constexpr size_t kCatchUpPageBytes = 512 * limits::kKiB;
/// Pages that a watch has asked for, and that its client has not taken yet.
constexpr size_t kCatchUpPagesMax = 4;
/// If many parts wait, there are more pages, which share a few times as much memory.
constexpr size_t kPartsPerPage = 8;
constexpr size_t kWidePagesMax = 64;
constexpr size_t kWidePagesBytes = 8 * limits::kMiB;
/// Before the watch is open, its pages are empty.
constexpr size_t kEmptyPagesMax = 64;

}  // namespace

void MergedWatch::want_page(PartAt at) {
  at->second.step.advance({Step::kIdle}, Step::kWantsPage);
  catch_ups_.push_back(at);
  wake_soon();
}

void MergedWatch::ask_for_pages(bool with_changes) {
  const size_t pages_max =
      with_changes ? std::clamp(catch_ups_.size() / kPartsPerPage, kCatchUpPagesMax, kWidePagesMax)
                   : kEmptyPagesMax;
  const size_t page_bytes = std::min(kCatchUpPageBytes, kWidePagesBytes / pages_max);
  for (size_t turns = catch_ups_.size(); turns > 0 && open_pages_ < pages_max && !error_; --turns) {
    const PartAt at = catch_ups_.front();
    catch_ups_.pop_front();
    const Part& part = at->second;
    const std::optional<RevisionRange> target = target_of(at);
    if (with_changes ? must_scan_wait(at) : part.was_open) {
      catch_ups_.push_back(at);
    } else if (target && part.position >= target->highest && !part.progress &&
               !part.is_uncopied()) {
      close_at_target(at);
    } else {
      ask_for_page(at, with_changes ? page_bytes : 0);
    }
  }
}

/// A page of no bytes only shows that the changes are there, which a watch must know before it
/// opens.
void MergedWatch::ask_for_page(PartAt at, size_t bytes_max) {
  at->second.step.advance({Step::kWantsPage}, Step::kAwaitsPage);
  Part& part = at->second;
  part.reads_snapshot = target_snapshot() != nullptr;
  RangeRequest request{.kind = RangeRequest::Kind::kChanges, .span = {at->first, part.end}};
  request.changes = {.after = part.position.value_or(kv::Revision()), .bytes_max = bytes_max};
  if (scans(part)) {
    MR_ASSERT(!part.progress);
    if (part.reads_snapshot) request.options.snapshot = target_snapshot()->number;
    request.changes.mode =
        part.is_uncopied() ? kv::ChangesMode::kAllKeys : kv::ChangesMode::kChangedKeys;
  } else if (part.progress) {
    request.span.start = part.progress->key;
    request.changes.first_key_after = part.progress->key_through;
    request.changes.through = part.progress->through;
  } else if (const auto target = target_of(at); target && target->lowest == target->highest) {
    request.changes.through = target->lowest;
  }
  ++open_pages_;
  if (feed_ || !service::authorize(user_, auth::Role::kAdmin) || !readable_feeds(at).empty()) {
    return send_page_request(at, std::move(request));
  }
  // The registry on this node may not know the user's feed yet.
  hub_->service.administration().list_feeds(if_alive(
      lifetime_, [this, at, request = std::move(request)](const service::FeedList& list) mutable {
        if (hub_->is_stopped) return;
        if (!readable_feeds(at).empty()) return send_page_request(at, std::move(request));
        RangeReply refusal;
        refusal.result = list.is_current
                             ? service::snapshot_expired()
                             : service::Error{StatusCode::kUnavailable,
                                              "this node cannot read the registry (group 0)"};
        keep_page(at, std::move(refusal));
      }));
}

void MergedWatch::keep_page(PartAt at, RangeReply reply) {
  at->second.step.expect({Step::kAwaitsPage});
  pages_.emplace_back(at, std::move(reply));
  if (!hub_->is_stopped) wake_soon();
}

void MergedWatch::send_page_request(PartAt at, RangeRequest request) {
  const bool may_read_all = !feed_ && !service::authorize(user_, auth::Role::kAdmin);
  if (!may_read_all) {
    request.changes.feeds = readable_feeds(at);
  }
  RangeCaller::Done keep =
      if_alive(lifetime_, [this, at](RangeReply reply) { keep_page(at, std::move(reply)); });
  // A replica that is cut off would offer the same old revision for ever.
  if (request.changes.through || request.options.snapshot != 0)
    return read_pinned(*hub_->ranges, caller_, std::move(request), std::move(keep));
  hub_->ranges->call(caller_, std::move(request), RangeCaller::Repeat::kAll, std::move(keep));
}

size_t MergedWatch::take_page(ChangeBatch& batch) {
  const PartAt at = pages_.front().first;
  RangeReply reply = std::move(pages_.front().second);
  pages_.pop_front();
  at->second.step.advance({Step::kAwaitsPage}, Step::kIdle);
  MR_ASSERT(open_pages_ > pages_.size());
  --open_pages_;
  if (!reply.is_ok()) {
    page_failed(at, reply.error());
    return 0;
  }
  Part& part = at->second;
  const auto answer = std::make_shared<const service::ChangesAnswer>(
      std::get<service::ChangesAnswer>(std::get<RangeAnswer>(std::move(reply.result))));
  const kv::ChangesPage& page = answer->page;
  if (!part.progress && !reply.border.empty()) {
    // The revision of the page says nothing about the keys of another range.
    const auto rest = add_part(reply.border, part.end, part.marked_position(), part.was_open);
    if (error_) return 0;
    part.end = std::exchange(reply.border, {});
    later(0, &MergedWatch::look_up, rest);
  }
  if (target_snapshot()) {
    // A page that was requested before the snapshot may go too far.
    const WatchPosition& target = delivering().target.position;
    if (page.through > std::prev(target.upper_bound(at->first))->second ||
        (!part.reads_snapshot && target_of(at)->lowest != target_of(at)->highest)) {
      want_page(at);
      return 0;
    }
  } else if (const auto target = target_of(at); target && page.through > target->lowest) {
    if (scans(part)) {
      MR_COVERAGE("checkpoint: a scan passes the cut");
      checkpoints_->cut_at = hub_->clock.now();
    } else if (!part.progress &&
               (target->lowest == target->highest || part.position >= target->highest)) {
      want_page(at);  // The page was requested before the cut, and goes too far.
      return 0;
    }
    end_target();
  }
  MR_COVERAGE("watch: reads saved rows");
  MR_ASSERT_MSG(!stage_.is(Stage::kOpening) || page.changes.empty(),
                "changes are read before the watch is open");
  mark_open(part);
  if (scans(part)) note_scanned_page(part);
  for (const kv::SavedChange& each : page.changes) {
    const kv::Revision written = each.etag == each.revision ? kv::Revision() : each.etag;
    batch.changes.push_back(
        {each.revision, each.key, each.value, !each.etag, written, each.expires_at});
  }
  if (!page.changes.empty()) batch.owners.push_back(answer);
  has_unreported_updates_ = true;
  if (is_in<Delivering>()) delivering().advanced_at = hub_->clock.now();
  batch.deleted_spans = spans_deleted_by(at, page);
  note_backlog(at, service::bytes_of(page));
  if (scans(part)) {
    move_past_scanned_keys(at, page);
  } else if (page.next || !reply.border.empty()) {
    part.retry.progress();
    part.progress = {page.next.value_or(reply.border), page.next_after, page.through};
    want_page(at);
  } else {
    if (page.through > part.position) part.retry.progress();
    part.progress.reset();
    part.position = page.through;
    part.without_history = 0;
    pause(at);
  }
  return service::bytes_of(page);
}

void MergedWatch::page_failed(PartAt at, const service::Error& error) {
  Part& part = at->second;
  const bool is_gone = error.reason == service::kSnapshotExpired;
  if (is_gone && part.reads_snapshot) {
    // Only a page of the present shows whether the feed is lost too.
    MR_COVERAGE("checkpoint: its snapshot is dropped");
    if (target_snapshot()) end_target();
    return want_page(at);
  }
  if (!part.progress && !part.is_scanning()) {
    // Other members may still have the changes in memory. If it is not known whether a feed has
    // them, the history must not count as gone.
    if (!is_gone) part.without_history = 0;
    return later(0, &MergedWatch::ask_next, at);
  }
  const std::optional<int64_t> pause_ns = part.retry.next_pause_ns(hub_->clock.now());
  if (!is_gone && pause_ns) return later(*pause_ns, &MergedWatch::want_page, at);
  fail(is_gone ? history_is_gone() : error);
}

void MergedWatch::add_position(const std::string& start, const Part& part,
                               WatchPosition& position) {
  const kv::Revision before = part.position.value_or(kv::Revision());
  position.emplace_hint(
      position.end(), start,
      part.progress ? part.progress->through : part.marked_position().value_or(before));
  if (!part.progress) return;
  const std::string& key = part.progress->key;
  position[key] = std::max(before, part.progress->key_through);
  if (part.progress->key_through > before && key + '\0' != part.end) position[key + '\0'] = before;
}

}  // namespace multiraft::keyspace

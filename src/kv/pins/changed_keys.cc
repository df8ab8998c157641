// A key has changed after a revision if its ETag is higher, if it has a later saved row or
// tombstone, or if the range's ChangeMarks say that it may have. The scan merges the current and
// the saved rows of one state, so a page leads to exactly that state for its keys. If the caller
// knows which keys have changed, only those are read.

#include <algorithm>
#include <utility>

#include "admission/meter.h"
#include "base/coverage.h"
#include "base/small_limits.h"
#include "base/span.h"
#include "kv/applier.h"
#include "kv/pins/saved_cursor.h"
#include "kv/read_allowance.h"

namespace multiraft::kv {
namespace {

/// What a key takes in a page besides its bytes and those of its value.
constexpr size_t kChangedKeyBytes = 64;
/// A page ends after it has passed so many bytes of keys that have not changed.
constexpr size_t kPassedBytesMax = 8 * limits::kMiB;

class KeyScanner {
 public:
  /// It reads the keys up to `end`, as they were at the revision `through`.
  KeyScanner(HistoryView& view, const ChangesRequest& request, const std::string& end,
             Revision through)
      : view_(view),
        request_(request),
        range_(view.descriptor()),
        end_(end),
        through_(through),
        is_first_copy_(request.mode == ChangesMode::kAllKeys),
        etag_floor_(is_first_copy_ ? Revision() : range_.marks.etag_floor(request.after)),
        needs_saved_rows_(range_.saved_through > (is_first_copy_ ? through : request.after)),
        saved_(view, request.start, end) {}

  Status fill(ChangesPage& page) {
    const std::optional<ChangedKeys> listed = list_keys();
    MR_RETURN_IF_ERROR(listed ? look_up(*listed, page) : scan(page));
    admission::Meter::count(passed_bytes_);
    if (!is_first_copy_) add_deleted_spans(page);
    return Status::ok();
  }

 private:
  /// The keys of a marked span count as changed, although no list names them.
  std::optional<ChangedKeys> list_keys() const {
    const Span keys(request_.start, end_);
    const auto is_new = [&](const MarkedSpan& span) {
      return span.revision > request_.after && span_of(span).meets(keys);
    };
    if (is_first_copy_ || !request_.list_keys ||
        std::ranges::any_of(range_.marks.spans(), is_new)) {
      return std::nullopt;
    }
    return request_.list_keys(keys, through_);
  }

  Status look_up(const ChangedKeys& listed, ChangesPage& page) {
    MR_COVERAGE("kv: a catch-up reads only the listed keys");
    for (const std::string& key : listed.keys) {
      if (!allowance_.take(0)) return allowance_.status();
      key_ = key;
      if (ends_page(page)) return Status::ok();
      if (needs_saved_rows_) saved_.seek(saved_row(key, Revision()));
      const Result<std::string_view> stored = view_.find(key);
      if (!stored) return stored.status();
      MR_RETURN_IF_ERROR(take_key(*stored, page));
    }
    page.next = listed.next;
    return Status::ok();
  }

  Status scan(ChangesPage& page) {
    const std::unique_ptr<RowCursor> current =
        view_.rows(Space::kData, request_.start, end_, /*reverse=*/false);
    current->seek({});
    if (needs_saved_rows_) saved_.seek({});
    while (true) {
      // A cursor that has failed looks as if it had ended.
      if (!current->valid()) MR_RETURN_IF_ERROR(current->status());
      if (!saved_.valid()) MR_RETURN_IF_ERROR(saved_.status());
      if (!current->valid() && !saved_.valid()) return Status::ok();
      if (!allowance_.take(0)) return allowance_.status();
      const bool exists = current->valid() && (!saved_.valid() || current->row() <= saved_.key());
      key_ = exists ? current->row() : std::string_view(saved_.key());
      if (ends_page(page)) return Status::ok();
      MR_RETURN_IF_ERROR(take_key(exists ? current->stored() : std::string_view(), page));
      if (exists) current->step();
    }
  }

  bool ends_page(ChangesPage& page) const {
    if (page_bytes_ < bytes_max_ && passed_bytes_ < passed_max_) return false;
    page.next = key_;
    return true;
  }

  /// `stored` is the current row of the key, or empty.
  Status take_key(std::string_view stored, ChangesPage& page) {
    const Revision saved_at = pass_saved_rows();
    if (!saved_.valid()) MR_RETURN_IF_ERROR(saved_.status());
    const Result<std::optional<StoredValue>> value =
        value_in(former_.empty() ? stored : std::string_view(former_));
    if (!value) return value.status();
    const bool exists = value->has_value();
    const StoredValue now = value->value_or(StoredValue());
    const bool has_changed = saved_at || now.revision > etag_floor_ || (exists && is_marked());
    (has_changed ? page_bytes_ : passed_bytes_) +=
        kChangedKeyBytes + key_.size() + now.value.size();
    if (has_changed) {
      page.changes.push_back({key_, exists ? now.revision : saved_at, now.revision, now.expires_at,
                              SharedBytes::copy_of(now.value)});
    }
    return Status::ok();
  }

  /// Returns a revision after the position if the key has a saved row or a tombstone that shows a
  /// change since then, or 0. Sets `former_` if the key has changed after `through_`.
  Revision pass_saved_rows() {
    Revision found;
    saved_.skip_through(key_, request_.after);
    if (saved_.is_at_value_of(key_) && saved_.revision() <= through_) found = saved_.revision();
    former_.clear();
    if (request_.snapshot != 0) {
      saved_.skip_through(key_, through_);
      if (saved_.is_at_value_of(key_)) former_ = saved_.rows().stored();
    }
    // Only the newest tombstone is kept, so one after the snapshot may stand for an earlier one.
    saved_.skip_through(key_, kBeforeTombstones);
    if (saved_.valid() && saved_.key() == key_ && saved_.revision() > request_.after) {
      found = std::max(found, std::min(saved_.revision(), through_));
    }
    saved_.skip_through(key_, kAfterAllRevisions);
    return is_first_copy_ ? Revision() : found;
  }

  bool is_marked() {
    const std::vector<MarkedSpan>& spans = range_.marks.spans();
    while (next_span_ < spans.size() && !span_of(spans[next_span_]).ends_after(key_)) {
      ++next_span_;
    }
    return next_span_ < spans.size() && spans[next_span_].start <= key_ &&
           spans[next_span_].revision > request_.after;
  }

  /// The page has all keys that exist within them, because they are marked.
  void add_deleted_spans(ChangesPage& page) const {
    const std::string& page_end = page.next ? *page.next : end_;
    for (const MarkedSpan& span : range_.marks.spans()) {
      if (!span.deletes || span.revision <= request_.after) continue;
      DeletedSpan part{std::max(span.start, request_.start), span.end,
                       std::min(span.revision, through_)};
      if (ends_before(page_end, part.end)) part.end = page_end;
      if (!span_of(part).is_empty()) page.deleted_spans.push_back(std::move(part));
    }
  }

  HistoryView& view_;
  const ChangesRequest& request_;
  const RangeDescriptor& range_;
  const std::string& end_;
  const Revision through_;
  const bool is_first_copy_;
  const Revision etag_floor_;
  const bool needs_saved_rows_;
  const size_t bytes_max_ =
      std::min(request_.bytes_max, limit_of("bytes per page of changes", limits::kMiB));
  const size_t passed_max_ = limit_of("bytes passed per page of changes", kPassedBytesMax);
  ReadAllowance allowance_{ReadTier::kAny};
  SavedCursor saved_;
  std::string key_;
  std::string former_;  ///< The row of `key_` at the snapshot, if it has been replaced since.
  size_t next_span_ = 0;
  size_t page_bytes_ = 0;
  size_t passed_bytes_ = 0;
};

}  // namespace

Result<ChangesPage> scan_changed_keys(HistoryView& view, const ChangesRequest& request) {
  const RangeDescriptor& range = view.descriptor();
  ChangesPage page{{}, view.revision()};
  std::string end = request.end;
  if (request.snapshot != 0) {
    const std::span<const Pin> parts =
        range.pins.covering(Pin::Kind::kSnapshot, request.snapshot, request.start, request.end);
    if (parts.empty() || parts.front().revision < request.after) return pin_missing();
    // After a merge, each part of the snapshot has a revision of its own.
    page.through = parts.front().revision;
    if (parts.size() > 1) end = parts.front().end;
  }
  const Revision last_change = std::max(range.marks.changed_through(), range.saved_through);
  const bool is_unchanged = request.mode == ChangesMode::kChangedKeys &&
                            (last_change <= request.after || page.through == request.after);
  if (!is_unchanged && request.bytes_max == 0) {
    page.next = request.start;
  } else if (!is_unchanged) {
    MR_RETURN_IF_ERROR(KeyScanner(view, request, end, page.through).fill(page));
  }
  if (!page.next && end != request.end) page.next = std::move(end);
  return page;
}

}  // namespace multiraft::kv

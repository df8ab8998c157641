// A key has changed after a revision if its ETag is higher, if it has a later saved row or
// tombstone, or if the range's ChangeMarks say that it may have. The scan merges the current and
// the saved rows of one state, so a page leads to exactly that state for its keys.

#include <algorithm>
#include <utility>

#include "admission/meter.h"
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
  KeyScanner(HistoryView& view, const ChangesRequest& request)
      : request_(request),
        range_(view.descriptor()),
        is_first_copy_(request.mode == ChangesMode::kAllKeys),
        etag_floor_(is_first_copy_ ? Revision() : range_.marks.etag_floor(request.after)),
        current_(view.rows(Space::kData, request.start, request.end, /*reverse=*/false)),
        saved_(view, request.start, request.end) {}

  Status fill(ChangesPage& page) {
    const size_t bytes_max =
        std::min(request_.bytes_max, limit_of("bytes per page of changes", limits::kMiB));
    const size_t passed_max = limit_of("bytes passed per page of changes", kPassedBytesMax);
    ReadAllowance allowance(ReadTier::kAny);
    current_->seek({});
    if (!is_first_copy_ && range_.saved_through > request_.after) saved_.seek({});
    while (true) {
      // A cursor that has failed looks as if it had ended.
      MR_RETURN_IF_ERROR(status());
      if (!current_->valid() && !saved_.valid()) break;
      if (!allowance.take(0)) return allowance.status();
      const bool exists = current_->valid() && (!saved_.valid() || current_->row() <= saved_.key());
      key_ = exists ? current_->row() : std::string_view(saved_.key());
      if (page_bytes_ >= bytes_max || passed_bytes_ >= passed_max) {
        page.next = key_;
        break;
      }
      MR_RETURN_IF_ERROR(take_key(exists, page));
    }
    admission::Meter::count(passed_bytes_);
    if (!is_first_copy_) add_deleted_spans(page);
    return Status::ok();
  }

 private:
  Status status() const {
    if (!current_->valid()) MR_RETURN_IF_ERROR(current_->status());
    return saved_.valid() ? Status::ok() : saved_.status();
  }

  Status take_key(bool exists, ChangesPage& page) {
    const Revision saved_at = pass_saved_rows();
    StoredValue now;
    if (exists) {
      const Result<std::optional<StoredValue>> value = value_in(current_->stored());
      if (!value) return value.status();
      now = value->value_or(StoredValue());
    }
    const bool has_changed = saved_at || now.revision > etag_floor_ || (exists && is_marked());
    (has_changed ? page_bytes_ : passed_bytes_) +=
        kChangedKeyBytes + key_.size() + now.value.size();
    if (has_changed) {
      page.changes.push_back({key_, exists ? now.revision : saved_at, now.revision, now.expires_at,
                              SharedBytes::copy_of(now.value)});
    }
    if (exists) current_->step();
    return Status::ok();
  }

  /// Returns the revision of a saved row or a tombstone of the key that is above the position, or
  /// 0.
  Revision pass_saved_rows() {
    Revision found;
    for (const Revision passed : {request_.after, kBeforeTombstones}) {
      saved_.skip_through(key_, passed);
      if (!saved_.valid() || saved_.key() != key_) break;
      if (saved_.revision() > request_.after) found = std::max(found, saved_.revision());
    }
    saved_.skip_through(key_, kAfterAllRevisions);
    return found;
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
    const std::string& page_end = page.next ? *page.next : request_.end;
    for (const MarkedSpan& span : range_.marks.spans()) {
      if (!span.deletes || span.revision <= request_.after) continue;
      DeletedSpan part{std::max(span.start, request_.start), span.end, span.revision};
      if (ends_before(page_end, part.end)) part.end = page_end;
      if (!span_of(part).is_empty()) page.deleted_spans.push_back(std::move(part));
    }
  }

  const ChangesRequest& request_;
  const RangeDescriptor& range_;
  const bool is_first_copy_;
  const Revision etag_floor_;
  const std::unique_ptr<RowCursor> current_;
  SavedCursor saved_;
  std::string key_;
  size_t next_span_ = 0;
  size_t page_bytes_ = 0;
  size_t passed_bytes_ = 0;
};

}  // namespace

Result<ChangesPage> scan_changed_keys(HistoryView& view, const ChangesRequest& request) {
  const RangeDescriptor& range = view.descriptor();
  ChangesPage page{{}, view.revision()};
  const Revision last_change = std::max(range.marks.changed_through(), range.saved_through);
  if (request.mode == ChangesMode::kChangedKeys && last_change <= request.after) return page;
  if (request.bytes_max == 0) {
    page.next = request.start;
    return page;
  }
  MR_RETURN_IF_ERROR(KeyScanner(view, request).fill(page));
  return page;
}

}  // namespace multiraft::kv

// Each saved row is a change. Its new value is in the key's next saved row, or is the current one.

#include <algorithm>
#include <utility>

#include "base/small_limits.h"
#include "kv/applier.h"
#include "kv/pins/saved_cursor.h"
#include "kv/read_allowance.h"

namespace multiraft::kv {
namespace {

/// What a change takes in a page besides its key and value. A key without one counts as much.
constexpr size_t kSavedChangeBytes = 64;

/// Finds the current rows of ascending keys. Keys that have changed are often neighbours.
class CurrentRows {
 public:
  CurrentRows(HistoryView& view, const ChangesRequest& request)
      : view_(view), rows_(view.rows(Space::kData, request.start, request.end, false)) {}

  Result<std::string_view> find(std::string_view key) {
    if (misses_ > kMissesMax) return view_.find(key);
    for (int steps = 0; rows_->valid() && rows_->row() < key && steps < kStepsMax; ++steps) {
      rows_->step();
    }
    const bool is_near = rows_->valid() && rows_->row() >= key;
    misses_ = std::max(misses_ + (is_near ? -1 : 1), 0);
    if (!is_near) rows_->seek(key);
    if (rows_->valid()) return rows_->row() == key ? rows_->stored() : std::string_view();
    MR_RETURN_IF_ERROR(rows_->status());
    return std::string_view();
  }

 private:
  static constexpr int kStepsMax = 4;
  /// A lookup is cheaper than a seek, because it can use the filters of the table files.
  static constexpr int kMissesMax = 8;

  HistoryView& view_;
  const std::unique_ptr<RowCursor> rows_;
  int misses_ = 0;
};

bool keeps_changes(const Pins& pins, const ChangesRequest& request, std::string_view start,
                   std::string_view end, Revision after) {
  return pins.has_feed(start, end, [&](const Pin& part) {
    if (!request.feeds.empty() && std::ranges::count(request.feeds, part.id) == 0) return false;
    if (request.mode == ChangesMode::kAllKeys) return true;
    return part.revision <= after &&
           (request.mode == ChangesMode::kChangedKeys || !part.is_compact());
  });
}

/// The consumer may have acknowledged the changes of the first key that earlier pages had.
bool are_changes_kept(const Pins& pins, const ChangesRequest& request) {
  if (request.first_key_after <= request.after || request.mode != ChangesMode::kEveryChange) {
    return keeps_changes(pins, request, request.start, request.end, request.after);
  }
  const std::string second = request.start + '\0';
  return keeps_changes(pins, request, request.start, second, request.first_key_after) &&
         (second == request.end ||
          keeps_changes(pins, request, second, request.end, request.after));
}

}  // namespace

Result<ChangesPage> read_changes(HistoryView& view, GroupId group, const ChangesRequest& request) {
  const RangeDescriptor& range = view.descriptor();
  if (!range.owns(request.start, request.end)) return not_owned_status(group);
  if (view.revision() < std::max(request.after, request.through) ||
      !are_changes_kept(range.pins, request)) {
    return pin_missing();
  }
  if (request.mode != ChangesMode::kEveryChange) return scan_changed_keys(view, request);
  ChangesPage page{{}, request.through ? request.through : view.revision()};
  if (range.saved_through <= request.after) return page;
  SavedCursor saved(view, request.start, request.end);
  CurrentRows current(view, request);
  ReadAllowance allowance(ReadTier::kAny);
  const size_t bytes_max =
      std::min(request.bytes_max, limit_of("bytes per page of changes", limits::kMiB));
  size_t bytes = 0;
  std::string key;
  saved.seek(saved_row(request.start, request.first_key_after) + '\0');
  while (saved.valid()) {
    if (!allowance.take(0)) return allowance.status();
    const Revision revision = saved.replaced_at();
    // A page that has only skipped old rows of its first key would be requested again for ever.
    const bool may_end = bytes_max == 0 || !page.changes.empty() || saved.key() != request.start;
    if (bytes >= bytes_max && may_end && revision > request.after && revision <= page.through) {
      page.next = saved.key();
      if (saved.key() == request.start) page.next_after = request.first_key_after;
      if (!page.changes.empty() && page.changes.back().key == saved.key()) {
        page.next_after = page.changes.back().revision;
      }
      return page;
    }
    key = saved.key();
    bytes += kSavedChangeBytes + key.size();
    if (revision <= request.after || revision > page.through) {
      saved.skip_through(key, revision <= request.after ? request.after : kAfterAllRevisions);
      continue;
    }
    saved.step();
    if (!saved.valid()) MR_RETURN_IF_ERROR(saved.status());
    const bool changes_again = saved.is_at_value_of(key);
    const Result<std::optional<StoredValue>> value = value_in(
        changes_again ? Result<std::string_view>(saved.rows().stored()) : current.find(key));
    if (!value) return value.status();
    const StoredValue now = value->value_or(StoredValue());
    page.changes.push_back(
        {key, revision, now.revision, now.expires_at, SharedBytes::copy_of(now.value)});
    bytes += now.value.size();
  }
  MR_RETURN_IF_ERROR(saved.status());
  return page;
}

}  // namespace multiraft::kv

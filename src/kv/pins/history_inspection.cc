// Finds out which saved rows each pin needs, and which are garbage.

#include <span>

#include "base/small_limits.h"
#include "kv/applier.h"
#include "kv/pins/pin_command.h"
#include "kv/pins/saved_cursor.h"
#include "kv/read_allowance.h"

namespace multiraft::kv {
namespace {

constexpr size_t kInspectedRowsMax = 20'000;
constexpr size_t kInspectedBytesMax = 16 * limits::kMiB;
/// The garbage of a page becomes one command.
constexpr size_t kGarbageBytesMax = 256 * limits::kKiB;

/// `before` is the SavedCursor::replaced_at() of the key's previous row; 0 if it has none.
bool needs_row(const Pin& pin, Revision before, const SavedCursor& row) {
  if (row.revision() <= pin.revision) return false;
  // Only the newest tombstone of a key is needed, and that one comes first.
  if (row.is_tombstone()) return pin.is_compact() && before <= kBeforeTombstones;
  if (pin.is_compact()) return row.revision() <= pin.compact_from;
  return pin.kind != Pin::Kind::kSnapshot || before <= pin.revision;
}

}  // namespace

Result<HistoryPage> inspect_saved_rows(HistoryView& view, GroupId group, std::string_view from) {
  const RangeDescriptor& range = view.descriptor();
  if (!range.frozen && !range.owns(range.start, range.end)) return not_owned_status(group);
  const std::span<const Pin> pins = range.pins.parts();
  HistoryPage page;
  page.pins = range.pins;
  page.saved_through = range.saved_through;
  page.held.resize(pins.size());
  if (!range.saved_through) return page;
  const size_t garbage_max = limit_of("rows per trim", kTrimRowsMax);
  SavedCursor saved(view, range.start, range.end);
  ReadAllowance allowance(ReadTier::kAny);
  size_t rows = 0;
  size_t bytes = 0;
  size_t garbage_bytes = 0;
  std::string key;
  Revision before;
  if (!from.empty()) {
    // A snapshot needs only the first row of a key after its revision, which may be on an earlier
    // page. Otherwise each page would count a row of garbage against the limits of the pins.
    SavedCursor previous(view, range.start, range.end, /*reverse=*/true);
    previous.seek(from);
    MR_RETURN_IF_ERROR(previous.status());
    if (previous.valid()) {
      key = previous.key();
      before = previous.replaced_at();
    }
  }
  for (saved.seek(from); saved.valid(); saved.step()) {
    const std::string_view row = saved.rows().row();
    if (rows++ == kInspectedRowsMax || bytes >= kInspectedBytesMax ||
        page.garbage.size() >= garbage_max || garbage_bytes >= kGarbageBytesMax) {
      page.next = row;
      return page;
    }
    // The entry of this row is not committed yet (RowStore::save_at_commit()).
    if (saved.revision() > view.revision()) continue;
    const size_t row_bytes = row.size() + saved.rows().stored().size();
    bytes += row_bytes;
    if (!allowance.take(row_bytes)) return allowance.status();
    if (saved.key() != key) before = {};
    key = saved.key();
    bool is_needed = false;
    for (size_t i = 0; i < pins.size(); ++i) {
      if (!needs_row(pins[i], before, saved) || !pins[i].contains(key)) continue;
      is_needed = true;
      HistoryPage::Held& held = page.held[i];
      held.bytes += row_bytes;
      if (!held.oldest || saved.revision() < held.oldest) held.oldest = saved.revision();
    }
    before = saved.replaced_at();
    if (is_needed) {
      page.kept_bytes += row_bytes;
    } else {
      garbage_bytes += page.garbage.emplace_back(row).size();
    }
  }
  MR_RETURN_IF_ERROR(saved.status());
  return page;
}

}  // namespace multiraft::kv

#pragma once
// Reads of saved rows, implemented once for both engines, which only provide cursors.

#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "kv/kv_engine.h"
#include "kv/record.h"

namespace multiraft::kv {

/// Walks over the rows of one space that are about a span of keys.
class RowCursor {
 public:
  virtual ~RowCursor() = default;
  /// False before the first seek(), at the end, and after an error.
  virtual bool valid() const = 0;
  // -- These two are valid until the cursor moves.
  virtual std::string_view row() const = 0;
  virtual std::string_view stored() const = 0;
  virtual void step() = 0;
  /// Goes to the first row that is not below this one; in reverse, to the last row below it. An
  /// empty `row` is the first in the cursor's direction.
  virtual void seek(std::string_view row) = 0;
  virtual Status status() const = 0;
};

/// One state of a range. Used by one thread, and must outlive its cursors.
class HistoryView {
 public:
  virtual ~HistoryView() = default;
  virtual const RangeDescriptor& descriptor() const = 0;
  virtual Revision revision() const = 0;
  /// The contents of a key's current row, valid until the next call; empty if there is none.
  virtual Result<std::string_view> find(std::string_view key) = 0;
  /// For Space::kData or Space::kHistory. The range must own [start, end).
  virtual std::unique_ptr<RowCursor> rows(Space space, std::string_view start, std::string_view end,
                                          bool reverse) = 0;
};

// See the methods of KvReader. `group` is for error messages.
Result<std::optional<KvValue>> get_at_snapshot(HistoryView& view, GroupId group, uint64_t snapshot,
                                               std::string_view key);
Result<ScanPage> scan_at_snapshot(HistoryView& view, GroupId group, const ScanRequest& request);
Result<ChangesPage> read_changes(HistoryView& view, GroupId group, const ChangesRequest& request);
/// The part of read_changes() for the modes that scan the current rows.
Result<ChangesPage> scan_changed_keys(HistoryView& view, const ChangesRequest& request);
Result<HistoryPage> inspect_saved_rows(HistoryView& view, GroupId group, std::string_view from);

}  // namespace multiraft::kv

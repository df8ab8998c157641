// A key at the revision p has the value in its first saved row above p, or else its current value.

#include <algorithm>
#include <span>
#include <utility>

#include "base/span.h"
#include "kv/applier.h"
#include "kv/pins/saved_cursor.h"
#include "kv/read_allowance.h"
#include "kv/scan_page.h"

namespace multiraft::kv {
namespace {

/// Reads the keys of one part of a snapshot, by merging its current and its saved rows.
class PartScanner {
 public:
  PartScanner(HistoryView& view, const ScanRequest& request, const Pin& part)
      : request_(request),
        revision_(part.revision),
        has_later_rows_(view.descriptor().saved_through > part.revision),
        start_(std::max<std::string_view>(request.start, part.start)),
        end_(min_end(request.end, part.end)),
        current_(view.rows(Space::kData, start_, end_, request.reverse)),
        saved_(view, start_, end_, request.reverse) {
    if (request.reverse) probe_.emplace(view, start_, end_);
  }

  /// Returns false if the page is full.
  Result<bool> fill(PageBuilder& page, uint64_t& count, ReadAllowance& allowance) {
    current_->seek({});
    if (has_later_rows_) saved_.seek({});
    // A cursor that has failed looks as if it had ended, so both are checked before each key.
    while (is_intact() && (current_->valid() || saved_.valid())) {
      if (!allowance.take(0)) return allowance.status();
      const bool has_saved_rows = saved_.valid() && !is_current_first();
      if (has_saved_rows) key_ = saved_.key();
      const std::string_view key = has_saved_rows ? std::string_view(key_) : current_->row();
      const bool exists_now = !has_saved_rows || (current_->valid() && current_->row() == key);
      std::string_view stored = has_saved_rows ? first_saved_row() : std::string_view();
      if (stored.empty() && exists_now) stored = current_->stored();
      if (!is_intact()) break;
      const Result<std::optional<StoredValue>> value = value_in(stored);
      if (!value) return value.status();
      if (*value && request_.count_only) {
        ++count;
      } else if (*value) {
        if (!page.has_room_for(key)) return false;
        page.add(key, request_.keys_only ? SharedBytes() : page.copy_value((*value)->value),
                 **value);
      }
      if (has_saved_rows) leave_saved_key();
      if (exists_now) current_->step();
    }
    MR_RETURN_IF_ERROR(status());
    return true;
  }

 private:
  Status status() const {
    if (!current_->valid()) MR_RETURN_IF_ERROR(current_->status());
    if (probe_ && !probe_->valid()) MR_RETURN_IF_ERROR(probe_->status());
    return saved_.valid() ? Status::ok() : saved_.status();
  }
  bool is_intact() const { return status().is_ok(); }
  bool is_current_first() const {
    if (!current_->valid()) return false;
    return request_.reverse ? current_->row() > saved_.key() : current_->row() < saved_.key();
  }
  /// The contents of the first row of `key_` above the revision; empty if there is none.
  std::string_view first_saved_row() {
    SavedCursor& rows = probe_ ? *probe_ : saved_;
    if (probe_) {
      probe_->seek(saved_row(key_, revision_) + '\0');
    } else {
      saved_.skip_through(key_, revision_);
    }
    return rows.is_at_value_of(key_) ? rows.rows().stored() : std::string_view();
  }
  void leave_saved_key() {
    if (request_.reverse) {
      saved_.seek(saved_row(key_, Revision()));
    } else {
      saved_.skip_through(key_, kAfterAllRevisions);
    }
  }

  const ScanRequest& request_;
  const Revision revision_;
  /// Otherwise the saved rows, of which an unread feed may hold millions, are all too old.
  const bool has_later_rows_;
  const std::string_view start_;
  const std::string_view end_;
  const std::unique_ptr<RowCursor> current_;
  SavedCursor saved_;
  std::optional<SavedCursor> probe_;  ///< In reverse, the wanted row of a key comes last.
  std::string key_;
};

}  // namespace

Result<std::optional<KvValue>> get_at_snapshot(HistoryView& view, GroupId group, uint64_t snapshot,
                                               std::string_view key) {
  if (!view.descriptor().owns(key)) return not_owned_status(group);
  const std::string behind = std::string(key) + '\0';
  const std::span<const Pin> parts =
      view.descriptor().pins.covering(Pin::Kind::kSnapshot, snapshot, key, behind);
  if (parts.empty()) return pin_missing();
  SavedCursor saved(view, key, behind);
  if (view.descriptor().saved_through > parts.front().revision) {
    saved.seek(saved_row(key, parts.front().revision) + '\0');
  }
  MR_RETURN_IF_ERROR(saved.status());
  const Result<std::optional<StoredValue>> value = value_in(
      saved.is_at_value_of(key) ? Result<std::string_view>(saved.rows().stored()) : view.find(key));
  if (!value) return value.status();
  if (!*value) return std::optional<KvValue>();
  const StoredValue& stored = **value;
  return std::optional(
      KvValue{SharedBytes::copy_of(stored.value), stored.revision, stored.expires_at});
}

Result<ScanPage> scan_at_snapshot(HistoryView& view, GroupId group, const ScanRequest& request) {
  const RangeDescriptor& range = view.descriptor();
  if (!range.owns(request.start, request.end)) return not_owned_status(group);
  PageBuilder builder(request);
  if (span_of(request).is_empty()) return builder.take(view.revision());
  const std::span<const Pin> parts =
      range.pins.covering(Pin::Kind::kSnapshot, request.snapshot, request.start, request.end);
  if (parts.empty()) return pin_missing();
  ReadAllowance allowance(request.tier);
  uint64_t count = 0;
  for (size_t i = 0; i < parts.size(); ++i) {
    const Pin& part = parts[request.reverse ? parts.size() - 1 - i : i];
    const Result<bool> has_room = PartScanner(view, request, part).fill(builder, count, allowance);
    if (!has_room) return has_room.status();
    if (!*has_room) break;
  }
  ScanPage page = builder.take(parts.front().revision);
  if (request.count_only) page.count = count;
  return page;
}

}  // namespace multiraft::kv

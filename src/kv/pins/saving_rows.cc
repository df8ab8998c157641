#include "kv/pins/saving_rows.h"

#include <algorithm>
#include <optional>

#include "base/assert.h"
#include "base/coverage.h"
#include "base/small_limits.h"
#include "kv/pins/saved_rows.h"

namespace multiraft::kv {

void SavingRows::begin_entry(LogIndex index, CommandKind kind) {
  index_ = index;
  works_in_pieces_ = kind == CommandKind::kDeleteRange || kind == CommandKind::kExpire;
  is_load_ = kind == CommandKind::kLoad;
  lowest_loaded_.clear();
  highest_loaded_.clear();
  entry_bytes_ = 0;
  dropped_.clear();
  first_key_.clear();
  if (!other_keys_.empty()) other_keys_.clear();
}

Status SavingRows::erase_range(std::string_view start, std::string_view end, Revision at) {
  MR_ASSERT_MSG(!descriptor_.pins.overlaps(start, end), "pinned rows are deleted without a copy");
  if (descriptor_.pins.tracks(start, end)) MR_RETURN_IF_ERROR(track_deletion(start, end));
  return rows_.erase_range(start, end, at);
}

/// A load ends with this call. Unless it is a rising one, its rows have their old ETags.
void SavingRows::forget_changes(Revision at) {
  if (!lowest_loaded_.empty()) {
    MR_COVERAGE("kv: a load marks its span");
    mark_span(lowest_loaded_, highest_loaded_ + '\0', /*deletes=*/false);
  }
  rows_.forget_changes(at);
}

void SavingRows::track_value(std::string_view key, const ValueHead& head) {
  const Revision revision = descriptor_.revision_at(index_);
  const Revision etag = decode_stored(head.view())->revision;
  if (is_load_ && etag < revision) {
    if (lowest_loaded_.empty() || key < lowest_loaded_) lowest_loaded_ = key;
    if (key > highest_loaded_) highest_loaded_ = key;
  } else if (etag < revision) {
    descriptor_.marks.note_late_value(etag, revision);
    descriptor_.saved_through = revision;  // So that the next acknowledgement releases the mark.
  } else {
    descriptor_.marks.note_change(revision);
  }
}

void SavingRows::leave_tombstone(std::string_view key) {
  const Revision revision = descriptor_.revision_at(index_);
  descriptor_.marks.note_change(revision);
  descriptor_.saved_through = revision;
  make_saved_row(key, inverted(revision), row_);
  rows_.put(Space::kHistory, row_, ValueHead(Revision()), {});
}

/// The descriptor has room for only a few spans, so a deletion of a few keys does not take one.
Status SavingRows::track_deletion(std::string_view start, std::string_view end) {
  constexpr size_t kTombstonesMax = 32;
  constexpr size_t kTombstoneBytesMax = 256 * limits::kKiB;
  const size_t keys_max = limit_of("tombstones for a span", kTombstonesMax);
  std::vector<std::string> keys;
  size_t bytes = 0;
  const auto is_small = [&] { return keys.size() <= keys_max && bytes <= kTombstoneBytesMax; };
  MR_RETURN_IF_ERROR(
      rows_.walk(start, closed_end(end), [&](std::string_view key, size_t stored_bytes) {
        bytes += keys.emplace_back(key).size() + stored_bytes;
        return is_small();
      }));
  if (!is_small()) {
    MR_COVERAGE("kv: a deleted span leaves one tombstone");
    mark_span(start, end, /*deletes=*/true);
    return Status::ok();
  }
  for (const std::string& key : keys) {
    if (descriptor_.pins.tracks(key)) leave_tombstone(key);
  }
  return Status::ok();
}

void SavingRows::mark_span(std::string_view start, std::string_view end, bool deletes) {
  const Revision revision = descriptor_.revision_at(index_);
  descriptor_.marks.note_span({std::string(start), std::string(end), revision, deletes});
  descriptor_.saved_through = revision;
}

bool SavingRows::is_first_change(std::string_view key) {
  if (!first_key_.empty()) return key != first_key_ && other_keys_.emplace(key).second;
  first_key_ = key;
  return true;
}

bool SavingRows::is_piece_full() const {
  const size_t limit = descriptor_.saving_limit_bytes;
  return limit != 0 && entry_bytes_ >= std::min(limit, kErasedPieceBytesMax);
}

/// The rows that the entry has saved for them so far become garbage.
void SavingRows::drop_pins_of(std::string_view key) {
  MR_COVERAGE("kv: an entry that saves too much drops pins");
  std::vector<Pin> kept(descriptor_.pins.parts().begin(), descriptor_.pins.parts().end());
  for (const Pin& pin : descriptor_.pins.parts()) {
    if (pin.is_compact() || !pin.contains(key)) continue;
    dropped_.push_back(pin);
    std::erase_if(kept, [&](const Pin& part) { return part.belongs_with(pin); });
  }
  descriptor_.pins = Pins(std::move(kept));
  descriptor_.marks.release(descriptor_.pins);
}

void SavingRows::save(std::string_view key) {
  Revision newest;  // Rows up to this revision are needed.
  for (const Pin& pin : descriptor_.pins.parts()) {
    if (pin.is_compact() || !pin.contains(key)) continue;
    newest = std::max(newest, pin.kind == Pin::Kind::kSnapshot ? pin.revision : kAfterAllRevisions);
  }
  if (!newest || !is_first_change(key)) return;
  const Result<std::optional<StoredValue>> present = present_of(rows_.find(Space::kData, key));
  if (!present) {
    status_ = present.status();
    return;
  }
  const StoredValue former = present->value_or(StoredValue());
  const ValueHead head(former.revision, former.expires_at);
  const size_t stored_bytes = head.view().size() + former.value.size();
  const Revision revision = descriptor_.revision_at(index_);
  make_saved_row(key, revision, row_);
  // A row counts even if no snapshot needs it, because the worker has read it to find that out.
  entry_bytes_ += row_.size() + stored_bytes;
  const size_t limit = descriptor_.saving_limit_bytes;
  if (limit != 0 && entry_bytes_ > limit && !works_in_pieces_) return drop_pins_of(key);
  // This value was written after all snapshots, and that write has saved the row that they need.
  if (former.revision > newest) return;
  descriptor_.saved_through = revision;
  if (*present && rows_.save_at_commit(key, row_, stored_bytes)) return;
  // The view may point into the buffer that the next write extends.
  value_ = former.value;
  rows_.put(Space::kHistory, row_, head, value_);
}

}  // namespace multiraft::kv

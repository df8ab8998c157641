#include "kv/pins/saving_rows.h"

#include <algorithm>
#include <optional>

#include "base/assert.h"
#include "base/coverage.h"
#include "kv/pins/saved_rows.h"

namespace multiraft::kv {

void SavingRows::begin_entry(LogIndex index, bool works_in_pieces) {
  index_ = index;
  works_in_pieces_ = works_in_pieces;
  entry_bytes_ = 0;
  dropped_.clear();
  first_key_.clear();
  if (!other_keys_.empty()) other_keys_.clear();
}

Status SavingRows::erase_range(std::string_view start, std::string_view end, Revision at) {
  MR_ASSERT_MSG(!descriptor_.pins.overlaps(start, end), "pinned rows are deleted without a copy");
  return rows_.erase_range(start, end, at);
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
    if (!pin.contains(key)) continue;
    dropped_.push_back(pin);
    std::erase_if(kept, [&](const Pin& part) { return part.belongs_with(pin); });
  }
  descriptor_.pins = Pins(std::move(kept));
}

void SavingRows::save(std::string_view key) {
  Revision newest;  // Rows up to this revision are needed.
  for (const Pin& pin : descriptor_.pins.parts()) {
    if (!pin.contains(key)) continue;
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

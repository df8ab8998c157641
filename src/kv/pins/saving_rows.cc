#include "kv/pins/saving_rows.h"

#include <algorithm>
#include <optional>

#include "base/assert.h"
#include "kv/pins/saved_rows.h"

namespace multiraft::kv {

void SavingRows::begin_entry(LogIndex index) {
  index_ = index;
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
  // This value was written after all snapshots, and that write has saved the row that they need.
  if (former.revision > newest) return;
  // The view may point into the buffer that the next write extends.
  value_ = former.value;
  descriptor_.saved_through = descriptor_.revision_at(index_);
  make_saved_row(key, descriptor_.saved_through, row_);
  rows_.put(Space::kHistory, row_, ValueHead(former.revision, former.expires_at), value_);
}

}  // namespace multiraft::kv

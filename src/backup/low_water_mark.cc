#include "backup/low_water_mark.h"

#include <algorithm>
#include <utility>

#include "base/assert.h"

namespace multiraft::backup {

LowWaterMark::Position LowWaterMark::begin_piece(Position last) {
  const Position before{last.file, std::exchange(read_rows_.at(last.file), last.row)};
  MR_ASSERT(before.row < last.row);
  in_flight_.insert(before);
  return before;
}

bool LowWaterMark::is_complete(uint64_t file) const {
  const auto piece = in_flight_.lower_bound({file, 0});
  return !read_rows_.contains(file) && (piece == in_flight_.end() || piece->file != file);
}

LowWaterMark::Position LowWaterMark::position() const {
  Position lowest = end_;
  if (!read_rows_.empty()) lowest = {read_rows_.begin()->first, read_rows_.begin()->second};
  return in_flight_.empty() ? lowest : std::min(lowest, *in_flight_.begin());
}

}  // namespace multiraft::backup

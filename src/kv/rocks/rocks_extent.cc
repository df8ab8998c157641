#include "kv/rocks/rocks_extent.h"

#include <rocksdb/iterator.h>

#include <algorithm>
#include <iterator>

namespace multiraft::kv {
namespace {

std::string_view row_key(const rocksdb::Iterator& it) {
  return to_view(it.key()).substr(kTabletPrefixBytes);
}

}  // namespace

uint64_t table_bytes(rocksdb::DB& db, const DbSpan& span) {
  if (span.begin >= span.end) return 0;
  const rocksdb::Range range(span.begin, span.end);
  uint64_t bytes = 0;
  return db.GetApproximateSizes(&range, 1, &bytes).ok() ? bytes : 0;
}

std::vector<StatePosition> extents_of(const StatePosition& state) {
  std::vector<StatePosition> extents;
  if (state.absorbed) return extents;
  extents.push_back({state.position, state.expires, state.tablet});
  for (const Extent& extent : state.further) {
    extents.back().position.descriptor.end = extent.start;
    extents.push_back({state.position, state.expires, extent.tablet});
    extents.back().position.descriptor.start = extent.start;
  }
  return extents;
}

TabletId tablet_of_row(const StatePosition& state, Space space, std::string_view row) {
  if (space == Space::kExpiry) row.remove_prefix(sizeof(WallTime));
  const auto behind = std::ranges::partition_point(state.further, [&](const Extent& extent) {
    return space == Space::kData || space == Space::kExpiry
               ? extent.start <= row
               : idempotency_bound(extent.start) <= row;
  });
  return behind == state.further.begin() ? state.tablet : std::prev(behind)->tablet;
}

bool divide_extents(std::string_view key, StatePosition& lower, StatePosition& upper) {
  const bool at_border =
      std::ranges::any_of(lower.further, [&](const Extent& extent) { return extent.start == key; });
  upper.tablet = tablet_of_row(lower, Space::kData, key);
  std::erase_if(upper.further, [&](const Extent& extent) { return extent.start <= key; });
  std::erase_if(lower.further, [&](const Extent& extent) { return extent.start >= key; });
  return !at_border;
}

bool append_extents(const StatePosition& right, StatePosition& left) {
  const TabletId last = left.further.empty() ? left.tablet : left.further.back().tablet;
  const bool joins = last == right.tablet;
  if (!joins) left.further.push_back({right.tablet, right.position.descriptor.start});
  left.further.insert(left.further.end(), right.further.begin(), right.further.end());
  left.expires |= right.expires;
  return joins;
}

DbSpan data_span(const StatePosition& extent, std::string_view start, std::string_view end) {
  DbSpan span = db_span_of(extent, Space::kData);
  const TabletPrefix prefix(extent.tablet, Space::kData);
  span.begin = std::max(span.begin, prefix.with(start));
  if (!end.empty()) span.end = std::min(span.end, prefix.with(end));
  return span;
}

RowWalker::RowWalker(rocksdb::DB& db, rocksdb::ReadOptions options, const StatePosition& state,
                     Space space, std::string_view from)
    : space_(space) {
  for (StatePosition& extent : extents_of(state)) {
    DbSpan span = db_span_of(extent, space);
    span.begin = std::max(span.begin, TabletPrefix(extent.tablet, space).with(from));
    if (span.begin >= span.end) continue;
    Source& source = sources_.emplace_back();
    source.borders = std::move(extent.position.descriptor);
    source.end = std::move(span.end);
    source.upper_bound = to_slice(source.end);
    options.iterate_upper_bound = &source.upper_bound;
    source.rows.reset(db.NewIterator(options));
    source.rows->Seek(to_slice(span.begin));
    settle(source);
  }
  choose();
}

Record RowWalker::row() const {
  return {space_, row_key(*current_->rows), to_view(current_->rows->value())};
}

void RowWalker::next() {
  current_->rows->Next();
  settle(*current_);
  choose();
}

void RowWalker::settle(Source& source) {
  rocksdb::Iterator& rows = *source.rows;
  while (rows.Valid() && !owns_row(source.borders, space_, row_key(rows))) rows.Next();
  if (!rows.Valid() && status_.ok()) status_ = rows.status();
}

/// Expiry times are mixed across extents, so any of them may have the next row.
void RowWalker::choose() {
  current_ = nullptr;
  if (!status_.ok()) return;
  for (Source& source : sources_) {
    if (!source.rows->Valid()) continue;
    if (!current_ || row_key(*source.rows) < row_key(*current_->rows)) current_ = &source;
  }
}

}  // namespace multiraft::kv

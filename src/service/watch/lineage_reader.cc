#include "service/watch/lineage_reader.h"

#include <algorithm>
#include <utility>

#include "base/assert.h"
#include "base/span.h"

namespace multiraft::service {

std::unique_ptr<LineageReader> LineageReader::open(std::vector<HistoryPiece> pieces) {
  auto reader = std::make_unique<LineageReader>();
  for (HistoryPiece& piece : pieces) {
    const std::optional<ChangeHistory::Offset> begin = piece.feed->history().find(piece.after);
    if (!begin) return nullptr;
    Cursor cursor{std::move(piece), *begin};
    if (reader->seek(cursor)) reader->cursors_.push_back(std::move(cursor));
  }
  if (reader->has_lost_changes_) return nullptr;
  std::ranges::make_heap(reader->cursors_, is_later);
  reader->pause();
  return reader;
}

bool LineageReader::seek(Cursor& cursor) {
  const HistoryPiece& piece = cursor.piece;
  for (;; cursor.at += cursor.head_bytes) {
    if (cursor.slice.bytes.empty()) {
      std::optional<ChangeHistory::Slice> slice = piece.feed->history().read(cursor.at);
      if (!slice) has_lost_changes_ = true;
      if (!slice || slice->bytes.empty()) return false;
      cursor.slice = std::move(*slice);
    }
    const size_t bytes_before = cursor.slice.bytes.size();
    ChangeHistory::next(cursor.slice.bytes, cursor.head);
    cursor.head_bytes = bytes_before - cursor.slice.bytes.size();
    const kv::Change& head = cursor.head;
    if (head.revision > piece.through) return false;
    if (span_of(piece).contains(head.key) && head.revision > piece.after) return true;
  }
}

const kv::Change* LineageReader::peek() {
  if (cursors_.empty() || has_lost_changes_) return nullptr;
  Cursor& first = cursors_.front();
  // After a pause the same change is found again, unless it was dropped.
  if (!first.slice.owner && !seek(first)) has_lost_changes_ = true;
  return has_lost_changes_ ? nullptr : &first.head;
}

void LineageReader::pop() {
  MR_ASSERT(!cursors_.empty());
  std::ranges::pop_heap(cursors_, is_later);
  Cursor& cursor = cursors_.back();
  cursor.at += cursor.head_bytes;
  if (seek(cursor)) {
    std::ranges::push_heap(cursors_, is_later);
  } else {
    cursors_.pop_back();
  }
}

void LineageReader::pause() {
  for (Cursor& cursor : cursors_) cursor.slice = {};
}

}  // namespace multiraft::service

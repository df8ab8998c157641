#pragma once
// Reads the changes that keys had in other ranges, before splits and merges brought them together.

#include <cstddef>
#include <memory>
#include <optional>
#include <vector>

#include "service/watch/watch_dispatcher.h"

namespace multiraft::service {

/// Interleaves the pieces of a lineage in the order of their revisions. The logs of two ranges have
/// no common order, but the revisions of each key grow across splits and merges. So after any
/// revision, that one number is a valid position for all of the keys. Used by one thread.
class LineageReader {
 public:
  /// Null if a history has dropped some of the changes.
  static std::unique_ptr<LineageReader> open(std::vector<HistoryPiece> pieces);

  /// The next change; null at the end, and once a history has dropped it.
  const kv::Change* peek();
  /// The memory of the change that peek() has returned.
  const std::shared_ptr<const void>& owner() const { return cursors_.front().slice.owner; }
  /// Moves past the change that peek() has returned.
  void pop();
  bool has_lost_changes() const { return has_lost_changes_; }
  /// Releases the blocks of the histories until the next peek(), so that a slow client does not
  /// keep them in memory.
  void pause();

 private:
  struct Cursor {
    HistoryPiece piece;
    ChangeHistory::Offset at = 0;     ///< Where `head` begins.
    ChangeHistory::Slice slice = {};  ///< The rest of the block after `head`; empty during a pause.
    kv::Change head = {};             ///< During a pause only its revision is valid.
    size_t head_bytes = 0;
  };

  static bool is_later(const Cursor& a, const Cursor& b) {
    return a.head.revision > b.head.revision;
  }
  /// Finds the first change of the piece from `at` on. False if there is none.
  bool seek(Cursor& cursor);

  std::vector<Cursor> cursors_;  ///< A heap with the lowest revision in front.
  bool has_lost_changes_ = false;
};

}  // namespace multiraft::service

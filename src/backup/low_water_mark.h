#pragma once
// How far a restore is complete, while its pieces are acknowledged in any order.

#include <cstdint>
#include <map>
#include <set>

#include "registry/restore.h"

namespace multiraft::backup {

/// Every row up to position() has been acknowledged. Its size depends on the number of files and
/// on the pieces in flight. One thread at a time.
class LowWaterMark {
 public:
  using Position = registry::RestorePosition;

  /// `end` is the position after the last file.
  explicit LowWaterMark(Position end) : end_(end) {}

  /// Call this for all files before anything else.
  void add_file(uint64_t file) { read_rows_[file] = 0; }
  /// The rows of the file since its previous piece, up to `last.row`, are being sent. Returns the
  /// argument for end_piece().
  Position begin_piece(Position last);
  void end_piece(Position piece) { in_flight_.erase(piece); }
  /// The file has no further pieces.
  void end_file(uint64_t file) { read_rows_.erase(file); }
  /// True if the file has ended and all of its pieces are acknowledged.
  bool is_complete(uint64_t file) const;
  Position position() const;

 private:
  const Position end_;
  std::map<uint64_t, uint64_t> read_rows_;  ///< Of the files that have not ended.
  std::set<Position> in_flight_;            ///< The position before the first row of each piece.
};

}  // namespace multiraft::backup

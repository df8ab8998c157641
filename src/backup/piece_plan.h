#pragma once
// The files with which several processes share the ranges of one backup, and with which an
// interrupted backup continues (docs/formats/backup.md). They are removed when it is complete.

#include <cstddef>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "backup/archive.h"
#include "backup/key_cover.h"
#include "backup/storage/storage.h"

namespace multiraft::backup {

inline constexpr const char* kPiecesDirectory = "pieces";

struct PiecePlan {
  std::string token;  ///< See ArchiveWriter.
  std::string snapshot;
  Archive archive;                  ///< With the files of the registry and the explicit groups.
  std::vector<std::string> starts;  ///< The first keys of the pieces. The first one is empty.

  KeySpan keys_of(size_t piece) const {
    return {starts[piece], piece + 1 < starts.size() ? starts[piece + 1] : std::string()};
  }
  friend bool operator==(const PiecePlan&, const PiecePlan&) = default;
};

/// A few ranges are saved again sooner than their pieces are found.
bool is_worth_dividing(size_t ranges);
std::vector<std::string> piece_starts_for(const std::vector<RangeAnswer>& ranges);

std::string encode(const PiecePlan& plan);
Result<PiecePlan> decode_piece_plan(std::string_view bytes);
/// All of them must have a file.
std::string encode_saved_spans(std::string_view snapshot, const std::vector<SavedSpan>& spans);
/// kCorruption also if they are from another snapshot, because a process may write its list late.
Result<std::vector<SavedSpan>> decode_saved_spans(std::string_view snapshot,
                                                  std::string_view bytes);

/// A storage has no locks, so two processes may take the same piece. That only costs time, because
/// both read the same snapshot into files of their own. Blocks; any thread.
class PieceFiles {
 public:
  /// `storage` outlives it.
  explicit PieceFiles(storage::Storage& storage) : storage_(storage) {}

  Status write_plan(const PiecePlan& plan);
  /// kNotFound if no backup with pieces is unfinished there.
  Result<PiecePlan> read_plan();

  /// False if another process has taken the piece.
  Result<bool> take(size_t piece);
  /// Makes all pieces free again, without forgetting what they have saved.
  Status release_all();
  Status write_saved(const PiecePlan& plan, size_t piece, const std::vector<SavedSpan>& spans);
  /// Empty if the piece has saved nothing yet.
  Result<std::vector<SavedSpan>> read_saved(const PiecePlan& plan, size_t piece);
  /// The pieces that have saved anything.
  Result<std::set<size_t>> list_saved();

 private:
  storage::Storage& storage_;
};

}  // namespace multiraft::backup

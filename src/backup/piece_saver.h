#pragma once
// Saves the pieces of a plan that no other process has taken.

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <vector>

#include "backup/piece_plan.h"
#include "backup/range_saver.h"

namespace multiraft::backup {

/// Blocks, and starts threads of its own. It leaves a piece at its first range that is unavailable
/// or has changed, and continues with the other pieces. RangeSaver::run() fills those gaps.
class PieceSaver {
 public:
  /// The references outlive it. `ranges` are in the order of their keys.
  PieceSaver(const Clients& clients, storage::Storage& storage, const PiecePlan& plan,
             std::vector<RangeAnswer> ranges, RangeSaver& saver, size_t parallel,
             const Progress& progress);

  /// For the owner of the backup. It also waits for the pieces of other processes while they make
  /// progress, and then saves those itself. Afterwards the saver knows all files.
  Status save_all();
  /// For a process that has joined. Returns the number of ranges that it has saved.
  Result<uint64_t> help();

 private:
  /// A process that has joined goes through the pieces in an order of its own.
  Status save_free(const std::vector<size_t>& order);
  Status save_piece(size_t piece);
  Status await_others();
  Status collect();

  const Clients& clients_;
  storage::Storage& storage_;
  PieceFiles files_{storage_};
  const PiecePlan& plan_;
  const std::vector<RangeAnswer> ranges_;
  RangeSaver& saver_;
  const size_t parallel_;
  Meter meter_;
  std::vector<char> is_own_;  ///< For each piece. The threads write different elements.
  std::atomic<uint64_t> saved_ranges_{0};
  std::atomic<size_t> failures_in_a_row_{0};
  std::atomic<int64_t> longest_ns_{0};
};

}  // namespace multiraft::backup

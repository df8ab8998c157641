#pragma once
// Committed entries of one replica that wait to be applied to its state machine.
//
//   add() -> prepare() -- their data is in memory -----------> next(), applied() -> responses
//                  \                                       /
//                   '- data is read on another thread ---> read_done()

#include <cstddef>
#include <deque>
#include <optional>
#include <span>
#include <utility>
#include <vector>

#include "base/task.h"
#include "multiraft/state_machine.h"
#include "raft/raft.h"

namespace multiraft::host {

class ApplyQueue {
 public:
  struct Piece {
    std::span<const raft::Entry> entries;
    size_t bytes = 0;
  };

  void add(raft::StorageApply work) { work_.push_back(std::move(work)); }
  bool empty() const { return work_.empty(); }
  /// Drops all entries; none of them will be applied.
  void clear();

  /// Finds out how many of the next entries can be applied without waiting for the disk, unless
  /// that is known. Returns a task that reads what is missing, to be followed by read_done(), or
  /// null if there is nothing to read; then ready() is 0 only if the state machine waits for
  /// another group. Not to be called while the queue is empty or a read is under way.
  Task prepare(StateMachine& state_machine);
  bool reading() const { return reading_.has_value(); }
  void read_done() { ready_ = std::exchange(reading_, std::nullopt).value_or(0); }
  /// Number of entries that are ready to be applied.
  size_t ready() const { return ready_; }
  /// The obstacle that the state machine reported in the last prepare(); ok if there was none.
  const Status& obstacle() const { return obstacle_; }

  /// The next ready entries: at least one, and no more once they reach `bytes_max`. Valid until
  /// applied() or clear().
  Piece next(size_t bytes_max) const;
  /// The first `entries` entries of the last next() have been applied.
  void applied(size_t entries);
  /// Messages for the core about everything that was applied completely since the last call.
  std::vector<raft::Message> take_responses() { return std::exchange(responses_, {}); }

 private:
  std::deque<raft::StorageApply> work_;
  size_t applied_of_front_ = 0;    ///< Applied entries of work_.front().
  size_t ready_ = 0;               ///< Ready entries after those.
  std::optional<size_t> reading_;  ///< Entries that are ready after the current read.
  Status obstacle_;
  std::vector<raft::Message> responses_;
  // Members only so that their memory is reused.
  std::vector<Command> commands_;
  std::vector<size_t> commands_at_;
};

}  // namespace multiraft::host

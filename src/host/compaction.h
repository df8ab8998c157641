#pragma once
// Decides how much of a group's log can be deleted, and how much is kept for members that lag. Both
// are limited by number and by bytes, whichever is reached first.
//
// Entries after the last durable state are always needed, and so are entries after a snapshot that
// a member is receiving, unless that takes too long (trap 43); the caller decides which. Of the
// others the newest are kept, up to a number and a size. Older ones stay only while a member is
// known to lack them, as the backlog (worker/log_cutter.h).

#include <cstdint>
#include <functional>

#include "base/limits.h"
#include "multiraft/types.h"

namespace multiraft::host {

struct LogCutLimits {
  /// Compact the log when it exceeds the tail by this many entries...
  uint64_t entries = 10'000;
  /// ... or is larger than this.
  uint64_t bytes = 64 * limits::kMiB;
  /// The tail kept for members that lag: at most this many entries and this many bytes.
  uint64_t tail_entries = 1'000;
  uint64_t tail_bytes = 32 * limits::kMiB;
  /// A backlog up to this size is kept even if the state is smaller, because each snapshot also
  /// costs its receiver a flush.
  uint64_t backlog_bytes_min = 4 * limits::kMiB;
  /// A larger log has no backlog, whatever the size of the state. 0: no log has one.
  uint64_t backlog_bytes_max = 0;
};

/// The current state of one log.
struct LogFootprint {
  LogIndex first;    ///< First entry in the log.
  LogIndex applied;  ///< At least first - 1.
  uint64_t bytes = 0;
  /// The state up to here is durable without the log.
  LogIndex durable;
  /// Entries after this are needed for a snapshot under way to a member; `applied` if none is.
  LogIndex wanted;
  bool disk_low = false;  ///< Then nothing is kept for other members.
  /// True for a state in memory: making it durable means writing all of it again.
  bool saved_whole = false;
  uint64_t state_bytes = 0;        ///< Size of the last save; 0: never saved.
  uint64_t bytes_since_saved = 0;  ///< Log bytes applied since the last save.
};

enum class LogCutVerdict : uint8_t {
  kKeep,
  kCut,          ///< Delete entries up to and including `through`.
  kMakeDurable,  ///< More could be deleted if the state were durable further on.
};

struct CompactionDecision {
  LogCutVerdict verdict = LogCutVerdict::kKeep;
  LogIndex through;
};

/// A state that is saved as a whole is saved again only when the log has grown by half of its size.
/// So for each byte of the log at most about three bytes of state are written, however small the
/// entries are.
///
/// Pure function. `entry_bytes` is called for at most tail_entries entries, from `applied` down.
CompactionDecision decide_compaction(const LogCutLimits& limits, const LogFootprint& held,
                                     const std::function<uint64_t(LogIndex)>& entry_bytes);

}  // namespace multiraft::host

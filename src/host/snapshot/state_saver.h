#pragma once
// Decides when an in-memory state machine is saved to disk. Only then can its log be compacted.

#include <algorithm>
#include <cstdint>

#include "env/clock.h"
#include "multiraft/types.h"

namespace multiraft::host {

/// For one replica. No I/O, no clock. For state machines that are durable by themselves it only
/// counts bytes.
class StateSaver {
 public:
  /// Pause between attempts while the disk is full or nearly full.
  static constexpr int64_t kPauseNs = 2 * env::kSecond;

  /// Entries of `bytes` bytes in total were applied.
  void applied(uint64_t bytes) { bytes_applied_ += bytes; }

  bool may_save(LogIndex applied, env::MonotonicTime now) const {
    return !saving_ && applied > saved_ && now >= not_before_;
  }
  void began() {
    saving_ = true;
    bytes_at_save_ = bytes_applied_;
  }
  /// The state at `index` is on disk. `bytes`: how much was written.
  void saved(LogIndex index, uint64_t bytes) {
    saving_ = false;
    saved_ = std::max(saved_, index);
    state_bytes_ = bytes;
    bytes_at_last_save_ = bytes_at_save_;
  }
  /// There was no disk space. The state that was saved before still exists.
  void failed() { saving_ = false; }
  /// Delays the next save. Without a pause a state that did not fit would be written over and over.
  void pause(env::MonotonicTime now) { not_before_ = now + kPauseNs; }
  /// At start, or after the installation of a snapshot: the state at `index` is on disk.
  void restored(LogIndex index) { saved_ = index; }
  /// For a replica that starts over: a save that `former` began is still running.
  void continue_from(const StateSaver& former) {
    saved_ = former.saved_;
    saving_ = former.saving_;
  }

  LogIndex saved_index() const { return saved_; }
  /// Size of the last save; 0: unknown.
  uint64_t state_bytes() const { return state_bytes_; }
  /// Bytes applied since the last successful save began.
  uint64_t bytes_since_saved() const { return bytes_applied_ - bytes_at_last_save_; }

 private:
  LogIndex saved_;
  bool saving_ = false;
  env::MonotonicTime not_before_;
  uint64_t state_bytes_ = 0;
  uint64_t bytes_applied_ = 0;
  uint64_t bytes_at_save_ = 0;
  uint64_t bytes_at_last_save_ = 0;
};

}  // namespace multiraft::host

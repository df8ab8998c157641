#pragma once
// Decides whether a member that lags is better served by a group's log or by a snapshot.
//
// A state machine does not know the size of its snapshot, and an engine's estimate leaves out
// compression and all rows besides the keys. So the snapshot is read and its bytes are counted
// (snapshot_meter.h). The count stops at twice the size of the log, and is repeated only when the
// log has outgrown it. Its cost is therefore proportional to the log, however large the state is.

#include <algorithm>
#include <cstdint>

namespace multiraft::host {

/// For the backlog of one replica. No I/O, no clock.
class BacklogLimit {
 public:
  /// False if a snapshot is known to be smaller than a log of this size.
  bool allows(uint64_t log_bytes) {
    wants_measurement_ = log_bytes > log_bytes_max_ && !is_final_;
    return log_bytes <= log_bytes_max_ || !is_final_;
  }
  bool wants_measurement() const { return wants_measurement_; }

  /// How much of a snapshot to read when the log has this size.
  static uint64_t bytes_to_read(uint64_t log_bytes) { return 2 * log_bytes; }
  /// A measurement that began at a log of `log_bytes` has read `snapshot_bytes`.
  void measured(uint64_t log_bytes, uint64_t snapshot_bytes) {
    wants_measurement_ = false;
    is_final_ = snapshot_bytes < log_bytes;
    // Without the margin, a state that grows as fast as its log would be measured continuously.
    log_bytes_max_ =
        is_final_ ? snapshot_bytes : std::max(snapshot_bytes, log_bytes + log_bytes / 4);
  }

 private:
  uint64_t log_bytes_max_ = 0;
  bool is_final_ = false;  ///< Otherwise the state may have grown beyond `log_bytes_max_`.
  bool wants_measurement_ = false;
};

}  // namespace multiraft::host

#pragma once
// The disk under a worker's log: detects that it hangs (trap 37) and describes the
// problem.
//
// While the disk hangs, the worker leads no group: each leader offers leadership to the member that
// has the whole log, and steps down at the next tick. The worker does not campaign or answer
// heartbeats, appends or votes, so that a member with a hanging disk never counts. It still follows
// in memory, up to a limit, and forwards writes. After a while requests are refused with the
// reason. The first write that completes ends the stall. A group with a single voter keeps its
// leader, which serves reads and refuses writes. A stalled engine has the same effect on its
// replicas, except that they go on voting and acknowledging, because their log writes still become
// durable (engine_lane.h).

#include <optional>
#include <string>
#include <utility>

#include "env/clock.h"
#include "host/disk/disk_stall_detector.h"
#include "host/listener.h"
#include "log/log.h"

namespace multiraft::host {

/// On the worker's thread, except for stalled_since().
class LogDisk {
 public:
  /// `log_directory` is named in messages to the operator.
  LogDisk(NodeId node, std::string log_directory, int64_t election_ns, HostListener& listener)
      : node_(node),
        log_directory_(std::move(log_directory)),
        election_ns_(election_ns),
        listener_(listener),
        stall_(election_ns) {}

  /// Call this once per tick, and whenever the answer matters. Reports begin and end of a stall.
  void watch(const log::Log& log, env::MonotonicTime now);
  void note_overload(env::MonotonicTime now) { stall_.note_overload(now); }
  /// A write or a read has been running for an election timeout.
  bool stalled() const { return stall_.stalled(); }
  /// True if the stall is so long that waiting clients get an error.
  bool stall_is_long() const;
  /// Explains to waiting clients what is wrong.
  std::string message(const log::Log& log, env::MonotonicTime now) const;

  uint64_t stalls() const { return stall_.count(); }
  /// 0: no stall.
  int64_t stalled_ns() const { return stalled() ? stall_.lasted_ns() : 0; }
  /// When the write or read that hangs was submitted. Any thread.
  std::optional<env::MonotonicTime> stalled_since() const { return stall_.since(); }

 private:
  const NodeId node_;
  const std::string log_directory_;
  const int64_t election_ns_;
  HostListener& listener_;
  DiskStallDetector stall_;
  bool hangs_on_read_ = false;  ///< What started the current or last stall.
};

/// For messages, like "1.5 s".
std::string in_seconds(int64_t ns);

}  // namespace multiraft::host

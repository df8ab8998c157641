#pragma once
// Copies groups into a log, with calls that block. It is used before a node starts.

#include <cstdint>
#include <memory>
#include <string>

#include "env/env.h"
#include "log/log.h"

namespace multiraft::log {

/// To be used within one task of `owner`, so that no callback of the log runs meanwhile. The log
/// writes what is staged when it is closed. So it is closed whenever enough has gathered, and then
/// opened again to see that all of it is there.
class LogFiller {
 public:
  LogFiller(env::Environment& env, env::Executor& owner, std::string directory,
            uint64_t segment_bytes);

  /// Opens the log, which may exist already.
  Status open();
  /// Valid until the next call of append() or sync().
  Log& log() { return *log_; }
  /// Adds everything of a group but its entries. `announced` may be null.
  Status create(GroupId id, ReplicaId replica, const raft::Snapshot& log_start,
                const raft::HardState& hard_state, const raft::Snapshot* announced);
  /// `entry` follows the last one of the group, and has its checksum.
  Status append(GroupId id, const raft::Entry& entry);
  /// Everything is durable when this returns ok.
  Status sync();

 private:
  /// How far the log of a group must go.
  struct Extent {
    LogIndex last_index;
    raft::HardState hard_state;
    bool is_announced = false;
    friend bool operator==(const Extent&, const Extent&) = default;
  };
  static Extent extent_of(const GroupLog& group);

  env::Environment& env_;
  env::Executor& owner_;
  LogOptions options_;
  std::unique_ptr<Log> log_;
  uint64_t staged_bytes_ = 0;
};

}  // namespace multiraft::log

#pragma once
// Fills a new log of today's format, with calls that block.

#include <cstdint>
#include <map>
#include <memory>
#include <string>

#include "env/env.h"
#include "legacy/old_log.h"
#include "log/log.h"

namespace multiraft::legacy {

/// To be used within one task of `owner`, so that no callback of the log runs meanwhile. The log
/// writes what is staged when it is closed. So it is closed whenever enough has gathered, and then
/// opened again to see that all of it is there.
class NewLog {
 public:
  NewLog(env::Environment& env, env::Executor& owner, std::string directory,
         uint64_t segment_bytes);

  Status open() { return sync(); }
  /// Adds everything of the group but its entries.
  Status create(GroupId id, const OldGroup& group);
  /// `entry` follows the last one of the group.
  Status append(GroupId id, raft::Entry entry);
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
  static Extent extent_of(const log::GroupLog& group);

  env::Environment& env_;
  env::Executor& owner_;
  log::LogOptions options_;
  std::unique_ptr<log::Log> log_;
  uint64_t staged_bytes_ = 0;
};

}  // namespace multiraft::legacy

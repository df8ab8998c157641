#pragma once
// Lets the owner of a host keep some commands of a group out of its log for a moment.

#include <cstdint>
#include <string_view>

#include "multiraft/types.h"

namespace multiraft::host {

/// Leaders ask it on the group's worker, just before they propose writes. That includes writes
/// that other nodes have forwarded, but not splits and merges.
class WriteGate {
 public:
  struct Verdict {
    /// The write waits, within its usual deadline. See NodeHost::resume_writes().
    bool waits = false;
    /// Unless 0, the write is not proposed, and gets this as its ApplyResult::code.
    uint64_t refusal = 0;
  };

  virtual ~WriteGate() = default;
  /// False if all commands of the group pass. Must be cheap.
  virtual bool is_guarding(GroupId group) const = 0;
  virtual Verdict judge(GroupId group, std::string_view command) = 0;
};

}  // namespace multiraft::host

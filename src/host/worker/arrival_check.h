#pragma once
// Verifies end-to-end checksums of what other nodes sent: it may arrive in an intact frame and
// still differ from what a client once wrote.

#include <cstdint>
#include <functional>
#include <string>

#include "env/clock.h"
#include "wire/messages.h"

namespace multiraft::host {

/// Frames have their own checksums, so data that fails here was changed in the memory of some node.
/// It is dropped like a lost message, and the sender tries again. A warning, at most one per
/// second, says what failed and where it came from. On the worker's thread only.
class ArrivalCheck {
 public:
  explicit ArrivalCheck(std::function<void(const std::string&)> warn) : warn_(std::move(warn)) {}

  /// True if all entries of the message are intact.
  bool accept(NodeId from, const wire::GroupMessage& message, env::MonotonicTime now);
  /// True if the command of the forwarded write is intact.
  bool accept(NodeId from, const wire::Request& propose, env::MonotonicTime now);
  uint64_t failures() const { return failures_; }

 private:
  void refused(NodeId from, const std::string& what, env::MonotonicTime now);

  std::function<void(const std::string&)> warn_;
  uint64_t failures_ = 0;
  env::MonotonicTime silent_until_;
};

}  // namespace multiraft::host

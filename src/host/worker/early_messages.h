#pragma once
// Keeps messages for replicas that do not exist here yet. After a split the new group elects its
// first leader while some members have not applied the split. If they lost the first vote requests,
// the group would have no leader for a whole election timeout.

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <utility>
#include <vector>

#include "base/coverage.h"
#include "base/limits.h"
#include "env/clock.h"
#include "multiraft/types.h"
#include "wire/messages.h"

namespace multiraft::host {

/// Keeps only the newest few, for a short time. On the worker's thread.
class EarlyMessages {
 public:
  struct Early {
    NodeId from;
    wire::GroupMessage message;
  };
  static constexpr size_t kMessagesMax = 256;

  /// A worker with small buffers (`buffer_bytes`) keeps fewer messages.
  EarlyMessages(int64_t kept_ns, uint64_t buffer_bytes)
      : kept_ns_(kept_ns),
        messages_max_(std::clamp<size_t>(buffer_bytes / (16 * limits::kKiB), 1, kMessagesMax)) {}

  void add(NodeId from, wire::GroupMessage message, env::MonotonicTime now) {
    // Messages with entries or a snapshot are large, and their senders repeat them.
    if (!message.message.entries.empty() || message.message.snapshot) return;
    forget_old(now);
    if (kept_.size() == messages_max_) {
      MR_COVERAGE("early message dropped: too many are kept");
      kept_.pop_front();
    }
    kept_.push_back({now, {from, std::move(message)}});
  }
  /// Removes and returns the messages for this group, oldest first.
  std::vector<Early> take(GroupId group, env::MonotonicTime now) {
    forget_old(now);
    std::vector<Early> taken;
    for (Kept& kept : kept_) {
      if (kept.early.message.group == group) taken.push_back(std::move(kept.early));
    }
    // The taken messages were moved from, but their group number is still valid.
    std::erase_if(kept_, [&](const Kept& kept) { return kept.early.message.group == group; });
    return taken;
  }

 private:
  struct Kept {
    env::MonotonicTime since;
    Early early;
  };
  void forget_old(env::MonotonicTime now) {
    while (!kept_.empty() && now - kept_.front().since > kept_ns_) kept_.pop_front();
  }

  const int64_t kept_ns_;
  const size_t messages_max_;
  std::deque<Kept> kept_;
};

}  // namespace multiraft::host

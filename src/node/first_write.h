#pragma once
// Tells the registry when a client first writes to a new cluster. Until then the cluster has issued
// no ETag, so a full restore may keep those of its backup (service/restore_gate.h).

#include <atomic>
#include <string_view>

#include "base/lifetime.h"
#include "node/node.h"

namespace multiraft::node {

/// The write does not wait for the registry. A restore needs a key that was also deleted again, or
/// has expired, to repeat an ETag, and it takes much longer to begin than this notice does.
class FirstWriteNotice {
 public:
  /// Both must outlive this object.
  FirstWriteNotice(const env::Clock& clock, Node& node) : clock_(clock), node_(node) {}

  /// After Node::start().
  void start() { executor_ = &node_.host().executor(0); }
  /// Call it before the host stops, and not on one of the host's threads. Idempotent.
  void stop();
  /// For each entry that this node proposes. Any worker.
  void see_command(GroupId group, std::string_view payload) {
    if (!has_seen_write_.load(std::memory_order_relaxed)) examine(group, payload);
  }

 private:
  void examine(GroupId group, std::string_view payload);
  /// On the first worker. It continues until the registry here has the notice.
  void send();

  const env::Clock& clock_;
  Node& node_;
  std::atomic<env::Executor*> executor_{nullptr};  ///< Null unless this object is running.
  std::atomic<bool> has_seen_write_{false};
  Lifetime lifetime_;  ///< It ends on the first worker.
};

}  // namespace multiraft::node

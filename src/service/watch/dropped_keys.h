#pragma once
// The keys of the changes that the histories of a node have dropped. With them, a compact feed
// catches up without reading the keys that have not changed (docs/adr/0076-large-clusters.md).

#include <absl/functional/function_ref.h>

#include <atomic>
#include <cstddef>
#include <deque>
#include <memory>
#include <string_view>

#include "base/mutex.h"
#include "kv/types.h"

namespace multiraft::service {

/// One per node. Thread-safe, and takes no other lock. It owns all blocks, so it can forget the
/// oldest ones without asking their histories.
class DroppedKeys {
 public:
  struct Block;
  /// The newest block of one history, which leads to the earlier ones.
  using Chain = std::weak_ptr<const Block>;

  /// Nothing is kept at first.
  void keep_up_to(size_t bytes_max);
  size_t bytes() const { return bytes_.load(std::memory_order_relaxed); }

  /// `changes` are encoded as in a ChangeHistory, and follow those of `chain`, whose last
  /// revision is `after`.
  void append(Chain& chain, std::string_view changes, kv::Revision after);
  /// Passes the keys of all changes after this revision, and perhaps of earlier ones. False if some
  /// of them are forgotten.
  static bool visit(const Chain& chain, kv::Revision after,
                    absl::FunctionRef<void(std::string_view key)> take);

 private:
  void shrink() MR_REQUIRES(mutex_);

  std::atomic<size_t> bytes_max_{0};
  std::atomic<size_t> bytes_{0};
  Mutex mutex_;
  std::deque<std::shared_ptr<const Block>> oldest_first_ MR_GUARDED_BY(mutex_);
};

}  // namespace multiraft::service

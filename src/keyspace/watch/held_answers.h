#pragma once
// Keeps the changes that other nodes have sent until their watches have passed them on.

#include <cstddef>
#include <deque>
#include <memory>
#include <optional>
#include <vector>

#include "base/memory_budget.h"
#include "keyspace/watch/part_source.h"
#include "multiraft/bytes.h"

namespace multiraft::keyspace {

/// Each watch gets its own copy of a change. Watches of the same keys share the first of these
/// copies, as they would share the history of a replica here: a few dozen copies of the largest
/// value would fill the budget. One per worker, used on its thread.
class HeldAnswers {
 public:
  /// Decodes the response to a poll. Returns nullopt if it is malformed or exceeds `budget`.
  std::optional<WatchUpdates> hold(SharedBytes answer, const std::shared_ptr<MemoryBudget>& budget);

 private:
  struct Held {
    SharedBytes bytes;
    std::shared_ptr<const MemoryCharge> charge;
    std::vector<kv::Change> changes;  ///< Of all parts, if it can be shared.
  };

  /// A held answer with the same keys and values, in the same order; or null.
  std::shared_ptr<const Held> find_equal(const std::vector<kv::Change>& changes) const;

  std::deque<std::weak_ptr<const Held>> recent_;
  /// One answer may exceed the budget. The events that other watches have made of the same change
  /// may fill it for seconds, and without the answer these watches could not wait for their turn.
  std::weak_ptr<const Held> uncounted_;
};

}  // namespace multiraft::keyspace

#pragma once
// Limits the answers that all stores of a node have under construction.

#include <cstddef>
#include <memory>
#include <vector>

#include "base/memory_budget.h"

namespace multiraft::mvcc {

/// Its bytes are those of responses. While one is encoded, the node needs as much again.
/// Copies share the budget, on any thread.
struct AnswerMemory {
  static constexpr size_t kAnswerBytesMax = size_t{512} << 20;
  /// So much of each answer is not counted: enough for any single key.
  static constexpr size_t kFreeBytes = size_t{2} << 20;

  static AnswerMemory of(size_t bytes) {
    return {std::make_shared<MemoryBudget>(bytes),
            bytes < kAnswerBytesMax ? bytes : kAnswerBytesMax};
  }

  std::shared_ptr<MemoryBudget> budget{};  ///< Null: only each single answer is limited.
  size_t answer_bytes_max = kAnswerBytesMax;
};

/// What an answer has taken from the budget, until this is destroyed.
using Charges = std::vector<std::shared_ptr<const MemoryCharge>>;

}  // namespace multiraft::mvcc

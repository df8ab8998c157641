#pragma once
// Divides the memory for large requests and answers among the workers of a node.

#include <algorithm>
#include <cstddef>
#include <memory>
#include <vector>

#include "base/memory_budget.h"

namespace multiraft {

/// The budget of each worker. The largest requests need a whole one of `bytes_each`, so workers
/// share budgets if `bytes_max` does not allow one for each.
inline std::vector<std::shared_ptr<MemoryBudget>> make_worker_budgets(size_t workers,
                                                                      size_t bytes_each,
                                                                      size_t bytes_max) {
  const size_t affordable = std::max<size_t>(1, bytes_max / bytes_each);
  std::vector<std::shared_ptr<MemoryBudget>> budgets(workers);
  for (size_t i = 0; i < workers; ++i) {
    budgets[i] =
        i < affordable ? std::make_shared<MemoryBudget>(bytes_each) : budgets[i % affordable];
  }
  return budgets;
}

}  // namespace multiraft

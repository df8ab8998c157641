#pragma once
// Limits the memory of locks. A replica cannot refuse a committed step, so its leader decides
// before it proposes the step.

#include <cstddef>
#include <memory>

#include "admission/account.h"
#include "base/limits.h"
#include "kv/txn/txn_table.h"

namespace multiraft::service {

/// One per node. Thread-safe. It counts the locks of all replicas on this node, both leaders and
/// followers, and the steps that this node has proposed and not yet applied.
class LockBudget {
 public:
  /// `tables` must outlive this object.
  LockBudget(const kv::TxnTables& tables, size_t bytes_max)
      : tables_(tables), proposed_(std::make_shared<MemoryBudget>(bytes_max)) {}

  /// Returns null if the step must be refused. The charge is to be kept until it is applied.
  ///
  /// Large transactions can only begin in the first half of the budget. Those that have begun can
  /// then get the rest of their locks and end, and small transactions are not affected by either.
  admission::Charge reserve(size_t bytes, bool begins) const {
    const size_t total = proposed_->total();
    const size_t limit = bytes <= kSmallStepBytes ? total : begins ? total / 2 : total / 8 * 7;
    admission::Charge charge = MemoryCharge::take(proposed_, bytes);
    return tables_.memory_bytes() + proposed_->used() <= limit ? charge : nullptr;
  }

 private:
  static constexpr size_t kSmallStepBytes = 4 * limits::kKiB;

  const kv::TxnTables& tables_;
  const std::shared_ptr<MemoryBudget> proposed_;
};

}  // namespace multiraft::service

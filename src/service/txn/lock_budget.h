#pragma once
// Limits the memory of locks. A replica cannot refuse a committed step, so its leader decides
// before it proposes the step.

#include <cstddef>
#include <memory>
#include <optional>
#include <utility>
#include <vector>

#include "admission/account.h"
#include "admission/quota.h"
#include "base/mutex.h"
#include "kv/txn/txn_table.h"

namespace multiraft::service {

/// One per node. Thread-safe. It counts the locks of all replicas on this node, both leaders and
/// followers, and the steps that this node has proposed and not yet applied.
///
/// Large transactions can only begin in the first half of the budget. Those that have begun can
/// then get the rest of their locks and end, and small transactions are not affected by either.
/// Beyond these limits, each tenant still gets a modest amount (admission/divided_limit.h). Locks
/// do not name their tenant, so only what was granted beyond a limit is counted by tenant.
class LockBudget {
 public:
  /// To be kept until the step is applied.
  struct Grant {
    admission::Charge proposed;
    admission::Quota::Places beyond_limit;  ///< Usually empty.
  };

  /// `tables` must outlive this object.
  LockBudget(const kv::TxnTables& tables, size_t bytes_max);

  /// Returns nullopt if the step must be refused, and then counts a denial for the tenant.
  std::optional<Grant> reserve(const admission::Account& account, size_t bytes, bool begins) const;
  /// The step has just been applied to `table`, and `claim` is one of its claims. What it was
  /// granted beyond a limit counts for its tenant until that lock is released.
  void applied(Grant grant, const kv::TxnTable& table, const kv::Claim& claim) const;

 private:
  using Held = std::pair<std::weak_ptr<const kv::Holder>, admission::Quota::Places>;

  const kv::TxnTables& tables_;
  const size_t bytes_max_;
  const std::shared_ptr<MemoryBudget> proposed_;
  mutable admission::Quota beyond_limit_;
  mutable Mutex mutex_;  ///< The workers share the budget. Only steps beyond a limit need this.
  mutable std::vector<Held> held_ MR_GUARDED_BY(mutex_);
};

}  // namespace multiraft::service

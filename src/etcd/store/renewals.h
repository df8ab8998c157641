#pragma once
// Collects the keep-alives that reach one store during a turn into one command.

#include <cstdint>
#include <memory>
#include <vector>

#include "base/lifetime.h"
#include "base/memory_budget.h"
#include "base/task.h"
#include "etcd/store/context.h"
#include "etcd/store/proposals.h"

namespace multiraft::etcd {

class Renewals {
 public:
  /// The time to live is 0 if there is no such lease.
  using Done = Callback<void(Error, int64_t ttl_s)>;

  /// A renewal takes memory until it is done, even if its client has gone. If the store has none,
  /// a small reserve keeps the leases from expiring.
  enum class Admission : uint8_t {
    kAdmitted,
    /// Half of the reserve is in use. The stream must wait for a response before it renews another
    /// lease, so that the other streams get their turn.
    kAdmittedAsLast,
    kRefused,  ///< `done` is not called.
  };
  static constexpr size_t kReservedRenewals = 16'384;

  Renewals(Context& context, Proposals& proposals, std::shared_ptr<MemoryBudget> memory);

  [[nodiscard]] Admission renew(int64_t id, Done done);
  /// Drops those that wait.
  void close();

 private:
  struct Batch {
    MemoryCharge memory;
    MemoryCharge reserve;
    size_t reserved_renewals = 0;
    std::vector<Done> waiting{};
  };

  Admission claim_memory();
  void propose();

  Context& context_;
  Proposals& proposals_;
  const std::shared_ptr<MemoryBudget> memory_;
  const std::shared_ptr<MemoryBudget> reserve_;
  std::vector<int64_t> ids_;
  std::unique_ptr<Batch> batch_;  ///< For `ids_`.
  Lifetime lifetime_;
};

}  // namespace multiraft::etcd

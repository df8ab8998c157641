#pragma once
// Divides a scarce resource, such as memory or file descriptors, among the tenants of a node.

#include <cstddef>
#include <memory>

#include "admission/tenants.h"
#include "base/memory_budget.h"

namespace multiraft::admission {

/// What all tenants use together. Its unit is that of the resource.
using Supply = MemoryBudget;

/// Both limits are fractions of the supply, given by their divisors.
struct ShareRule {
  size_t tenant_divisor = 1;  ///< One tenant gets at most this fraction.
  /// This last fraction is reserved for tenants that use at most 1/64 of the supply, so that a few
  /// greedy ones cannot starve the rest. With 0 there is no reserve.
  size_t reserve_divisor = 0;
};

/// One tenant's part of a supply. It is a budget itself, so code that charges a budget need not
/// know about tenants. Thread-safe.
class Share final : public MemoryBudget {
 public:
  Share(std::shared_ptr<Supply> supply, ShareRule rule, std::shared_ptr<Tenant> tenant,
        Resource resource = Resource::kMemory);

  [[nodiscard]] bool take(size_t amount) override;
  void give_back(size_t amount) override;
  bool exhausted() const override { return MemoryBudget::exhausted() || supply_->exhausted(); }
  const Tenant& tenant() const { return *tenant_; }

 private:
  bool take_from_supply(size_t amount);

  const std::shared_ptr<Supply> supply_;
  const size_t unreserved_;
  const std::shared_ptr<Tenant> tenant_;
  const Resource resource_;
};

}  // namespace multiraft::admission

#include "admission/share.h"

#include <algorithm>

#include "admission/divided_limit.h"

namespace multiraft::admission {

Share::Share(std::shared_ptr<Supply> supply, ShareRule rule, std::shared_ptr<Tenant> tenant,
             Resource resource)
    : MemoryBudget(supply->total() / rule.tenant_divisor),
      supply_(std::move(supply)),
      unreserved_(supply_->total() -
                  (rule.reserve_divisor == 0 ? 0 : supply_->total() / rule.reserve_divisor)),
      tenant_(std::move(tenant)),
      resource_(resource) {}

bool Share::take(size_t amount) {
  if (MemoryBudget::take(amount)) {
    if (take_from_supply(amount)) {
      if (resource_ == Resource::kMemory) tenant_->usage().memory_bytes += amount;
      return true;
    }
    MemoryBudget::give_back(amount);
  }
  tenant_->count_denial(resource_);
  return false;
}

bool Share::take_from_supply(size_t amount) {
  if (!supply_->take(amount)) return false;
  // Other threads can raise the supply's count above its total for a moment.
  const size_t total = supply_->total();
  if (DividedLimit{unreserved_, total}.admits(std::min(supply_->used(), total), used()))
    return true;
  supply_->give_back(amount);
  return false;
}

void Share::give_back(size_t amount) {
  if (resource_ == Resource::kMemory) tenant_->usage().memory_bytes -= amount;
  supply_->give_back(amount);
  MemoryBudget::give_back(amount);
}

}  // namespace multiraft::admission

#include "admission/share.h"

namespace multiraft::admission {
namespace {

constexpr size_t kModestDivisor = 64;

}  // namespace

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
  const bool is_modest = used() <= supply_->total() / kModestDivisor;
  if (is_modest || unreserved_ == supply_->total() || supply_->used() <= unreserved_) return true;
  supply_->give_back(amount);
  return false;
}

void Share::give_back(size_t amount) {
  if (resource_ == Resource::kMemory) tenant_->usage().memory_bytes -= amount;
  supply_->give_back(amount);
  MemoryBudget::give_back(amount);
}

}  // namespace multiraft::admission

#include "admission/accounts.h"

#include <utility>

#include "base/limits.h"

namespace multiraft::admission {
namespace {

/// The largest request needs almost the whole supply, so a tenant's limit cannot be lower than
/// that.
constexpr ShareRule kWithReserve{.reserve_divisor = 16};
constexpr size_t kBackgroundBytes = 16 * limits::kMiB;
constexpr size_t kIdleUsersKept = 64;

}  // namespace

Account open_background_account(Tenants& tenants) {
  const auto reserve = std::make_shared<Supply>(kBackgroundBytes);
  return {std::make_shared<Share>(reserve, ShareRule(), tenants.background()), {}};
}

// On a node that asks for no credentials, all clients are one tenant, and a reserve would protect
// nobody. The anonymous tenant may therefore use the whole supply.
Accounts::Accounts(std::shared_ptr<Tenants> tenants, std::shared_ptr<Supply> memory)
    : tenants_(std::move(tenants)),
      memory_(std::move(memory)),
      anonymous_(std::make_shared<Share>(memory_, ShareRule(), tenants_->anonymous())),
      peers_(std::make_shared<Share>(memory_, kWithReserve, tenants_->peers())),
      background_(open_background_account(*tenants_)) {}

Account Accounts::for_user(std::string_view name) {
  auto known = users_.find(name);
  if (known == users_.end()) {
    if (users_.size() >= prune_at_) {
      std::erase_if(users_, [](const auto& user) { return user.second.use_count() == 1; });
      prune_at_ = kIdleUsersKept + 2 * users_.size();
    }
    auto share = std::make_shared<Share>(memory_, kWithReserve, tenants_->of_user(name));
    known = users_.emplace(name, std::move(share)).first;
  }
  return {known->second, {}};
}

}  // namespace multiraft::admission

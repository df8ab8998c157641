#include "admission/accounts.h"

#include <utility>

#include "admission/divided_limit.h"

namespace multiraft::admission {
namespace {

/// The largest request needs almost the whole supply, so a tenant's limit cannot be lower than
/// that.
constexpr ShareRule kWithReserve{.reserve_divisor = DividedLimit::kReserveDivisor};
constexpr size_t kIdleUsersKept = 64;

std::shared_ptr<Share> make_background_share(Tenants& tenants) {
  const auto reserve = std::make_shared<Supply>(kBackgroundBytes);
  return std::make_shared<Share>(reserve, ShareRule(), tenants.background());
}

}  // namespace

Account open_background_account(Tenants& tenants) { return {make_background_share(tenants), {}}; }

// On a node that asks for no credentials, all clients are one tenant, and a reserve would protect
// nobody. The anonymous tenant may therefore use the whole supply.
Accounts::Accounts(std::shared_ptr<Tenants> tenants, std::shared_ptr<Supply> memory)
    : tenants_(std::move(tenants)),
      memory_(std::move(memory)),
      anonymous_(std::make_shared<Share>(memory_, ShareRule(), tenants_->anonymous())),
      peers_(std::make_shared<Share>(memory_, kWithReserve, tenants_->peers())),
      background_share_(make_background_share(*tenants_)),
      background_(background_share_, {}) {}

Account Accounts::for_user(std::string_view name, Deadline deadline) {
  auto known = users_.find(name);
  if (known == users_.end()) {
    if (users_.size() >= prune_at_) {
      std::erase_if(users_, [](const auto& user) { return user.second.use_count() == 1; });
      prune_at_ = kIdleUsersKept + 2 * users_.size();
    }
    auto share = std::make_shared<Share>(memory_, kWithReserve, tenants_->of_user(name));
    known = users_.emplace(name, std::move(share)).first;
  }
  return {known->second, deadline};
}

Account Accounts::for_peer(Deadline deadline, std::string_view tenant) {
  if (tenant.starts_with(Tenant::kUserPrefix)) {
    return for_user(tenant.substr(Tenant::kUserPrefix.size()), deadline);
  }
  return {tenant == background_.tenant().name() ? background_share_ : peers_, deadline};
}

std::string_view Accounts::name_for_peer(const Account& account) const {
  const Tenant& tenant = account.tenant();
  return &tenant == &anonymous_->tenant() ? std::string_view() : tenant.name();
}

}  // namespace multiraft::admission

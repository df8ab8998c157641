#pragma once
// Opens the accounts of the requests for keys that arrive at one worker.

#include <functional>
#include <map>
#include <memory>
#include <string>
#include <string_view>

#include "admission/account.h"
#include "admission/tenants.h"
#include "base/limits.h"

namespace multiraft::admission {

/// The memory of each background account.
inline constexpr size_t kBackgroundBytes = 16 * limits::kMiB;

/// For the work that frees what clients hold, such as ending transactions and expiring keys. It has
/// memory of its own, so that it makes progress while clients use all of theirs.
Account open_background_account(Tenants& tenants);

/// Used on the worker's thread. It keeps the share of each tenant, so that opening an account takes
/// no lock.
class Accounts {
 public:
  Accounts(std::shared_ptr<Tenants> tenants, std::shared_ptr<Supply> memory);

  /// For a client without credentials, or for the program that embeds the node.
  Account for_client(Deadline deadline = {}) const { return {anonymous_, deadline}; }
  Account for_user(std::string_view name, Deadline deadline = {});
  /// For a request that another node has forwarded. `tenant` is its name_for_peer() there.
  Account for_peer(Deadline deadline = {}, std::string_view tenant = {});
  /// The name under which another node charges the request. Empty for anonymous clients.
  std::string_view name_for_peer(const Account& account) const;
  const Account& background() const { return background_; }

 private:
  const std::shared_ptr<Tenants> tenants_;
  const std::shared_ptr<Supply> memory_;
  const std::shared_ptr<Share> anonymous_;
  const std::shared_ptr<Share> peers_;
  const std::shared_ptr<Share> background_share_;
  const Account background_;
  std::map<std::string, std::shared_ptr<Share>, std::less<>> users_;
  size_t prune_at_ = 0;
};

}  // namespace multiraft::admission

#pragma once
// Accounts for tests that call a part of a node directly.

#include <cstdint>
#include <memory>
#include <utility>

#include "admission/caller.h"

namespace multiraft::admission::testing {

inline Account new_account(std::shared_ptr<Tenant> tenant = Tenants().anonymous(),
                           Deadline deadline = {}, size_t bytes_max = SIZE_MAX / 2) {
  const auto supply = std::make_shared<Supply>(bytes_max);
  return {std::make_shared<Share>(supply, ShareRule(), std::move(tenant)), deadline};
}

inline Caller new_caller() { return Caller::unrestricted(new_account()); }

}  // namespace multiraft::admission::testing

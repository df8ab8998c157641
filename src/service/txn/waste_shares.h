#pragma once
// Limits how long the reservations of one tenant delay the requests for a key without ending in a
// commit. A client that stalls or disappears therefore costs others little, however often it does.

#include <algorithm>
#include <cstdint>
#include <map>
#include <string>
#include <tuple>

#include "admission/share.h"
#include "env/clock.h"
#include "kv/txn/claim.h"
#include "multiraft/types.h"

namespace multiraft::service {

class WasteShares {
 public:
  /// On average, a tenant may waste one part in so many of the time, and this much at once.
  static constexpr int64_t kShare = 4;
  static constexpr int64_t kBurstNs = 2 * env::kSecond;

  bool has_time(GroupId range, const admission::Tenant& tenant, const kv::Claim& claim,
                env::MonotonicTime now) const {
    if (debts_.empty()) return true;
    const auto found = debts_.find(debtor_of(range, tenant, claim));
    return found == debts_.end() || found->second.paid_at - now < kShare * kBurstNs;
  }

  /// Reservations that overlap in time delay others only once, and are charged once.
  void charge(GroupId range, const admission::Tenant& tenant, const kv::Claim& claim,
              env::MonotonicTime since, env::MonotonicTime now) {
    if (debts_.size() > sweep_at_) {
      std::erase_if(debts_, [now](const auto& debt) { return debt.second.paid_at <= now; });
      sweep_at_ = 2 * debts_.size();
    }
    Debt& debt =
        debts_.try_emplace(debtor_of(range, tenant, claim), Debt{now, since}).first->second;
    const int64_t wasted_ns = now - std::max(since, debt.charged_until);
    debt = {std::max(debt.paid_at, now) + kShare * wasted_ns, now};
  }

 private:
  /// Reads have their own share, because a transaction that only reads never ends in a commit. All
  /// spans of a range have one, under the empty key. The tenants are only compared.
  using Debtor = std::tuple<GroupId, const admission::Tenant*, bool, std::string>;
  struct Debt {
    env::MonotonicTime paid_at;  ///< When the waste so far will be within the share.
    env::MonotonicTime charged_until;
  };

  static Debtor debtor_of(GroupId range, const admission::Tenant& tenant, const kv::Claim& claim) {
    return {range, &tenant, claim.mode == kv::LockMode::kRead,
            claim.is_span() ? "" : std::string(claim.start)};
  }

  std::map<Debtor, Debt> debts_;
  size_t sweep_at_ = 0;
};

}  // namespace multiraft::service

#include "service/patience.h"

#include <utility>

namespace multiraft::service {

void await_leader(host::NodeHost& host, const admission::Account& account, GroupId group,
                  Callback<void(host::ReadPermit)> done) {
  host::Patience patience = patience_of(account);
  patience.needs_state = false;
  auto check = [&host, patience, group, done = std::move(done)](host::ReadPermit permit) mutable {
    // A weak replica may never hear of a leader, so the linearizable read sends the caller away.
    const bool may_stay = patience.leader_wait_ns == host::Patience::kForever && !permit.is_weak;
    if (!permit.status || permit.leader || may_stay) return done(std::move(permit));
    host.read_within(patience, group, host::ReadMode::kLinearizable, std::move(done));
  };
  host.read_within(patience, group, host::ReadMode::kLocal, std::move(check));
}

}  // namespace multiraft::service

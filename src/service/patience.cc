#include "service/patience.h"

#include <utility>

namespace multiraft::service {

void await_leader(host::NodeHost& host, const admission::Account& account, GroupId group,
                  Callback<void(host::ReadPermit)> done) {
  const host::Patience patience = patience_of(account);
  if (patience.leader_wait_ns == host::Patience::kForever) {
    return host.read_within(patience, group, host::ReadMode::kLocal, std::move(done));
  }
  auto check = [&host, patience, group, done = std::move(done)](host::ReadPermit permit) mutable {
    if (!permit.status || permit.leader) return done(std::move(permit));
    host.read_within(patience, group, host::ReadMode::kLinearizable, std::move(done));
  };
  host.read_within(patience, group, host::ReadMode::kLocal, std::move(check));
}

}  // namespace multiraft::service

#pragma once
// Collects the keep-alives that reach one store during a turn into one command.

#include <cstdint>
#include <vector>

#include "base/lifetime.h"
#include "base/task.h"
#include "etcd/store/context.h"
#include "etcd/store/proposals.h"

namespace multiraft::etcd {

class Renewals {
 public:
  /// The time to live is 0 if there is no such lease.
  using Done = Callback<void(Error, int64_t ttl_s)>;

  Renewals(Context& context, Proposals& proposals) : context_(context), proposals_(proposals) {}

  void renew(int64_t id, Done done);
  /// Drops those that wait.
  void close();

 private:
  void propose();

  Context& context_;
  Proposals& proposals_;
  std::vector<int64_t> ids_;
  std::vector<Done> waiting_;
  Lifetime lifetime_;
};

}  // namespace multiraft::etcd

#include "etcd/store/renewals.h"

#include <utility>
#include "base/assert.h"

namespace multiraft::etcd {

void Renewals::renew(int64_t id, Done done) {
  if (lifetime_.ended()) return;
  if (ids_.empty()) context_.executor.defer(if_alive(lifetime_, [this] { propose(); }));
  MR_ASSERT(ids_.size() < mvcc::kLeasesAtOnce);
  ids_.push_back(id);
  waiting_.push_back(std::move(done));
  if (ids_.size() == mvcc::kLeasesAtOnce) propose();
}

// Renewals go through the log, so the log orders each of them against the expiry of its lease, and
// every future leader applies a renewal that was acknowledged. The command reports one lease for
// each id, in the same order.
void Renewals::propose() {
  if (ids_.empty()) return;
  MR_ASSERT(waiting_.size() == ids_.size());
  proposals_.propose([ids = std::exchange(ids_, {})](
                         mvcc::Origin origin) { return mvcc::encode_renew(origin, ids); },
                     Proposals::Terms::kAny,
                     [waiting = std::exchange(waiting_, {})](mvcc::Applied& applied) mutable {
                       const Error error = applied.answer.error;
                       for (size_t i = 0; i < waiting.size(); ++i) {
                         waiting[i](error, error ? 0 : applied.leases.at(i).ttl_s);
                       }
                     });
}

void Renewals::close() {
  lifetime_.end();
  waiting_.clear();
}

}  // namespace multiraft::etcd

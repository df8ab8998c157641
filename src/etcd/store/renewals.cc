#include "etcd/store/renewals.h"

#include <utility>
#include "base/assert.h"

namespace multiraft::etcd {
namespace {

constexpr size_t kRenewalBytes = 128;

}  // namespace

Renewals::Renewals(Context& context, Proposals& proposals, std::shared_ptr<MemoryBudget> memory)
    : context_(context),
      proposals_(proposals),
      memory_(std::move(memory)),
      reserve_(std::make_shared<MemoryBudget>(kReservedRenewals * kRenewalBytes)) {}

Renewals::Admission Renewals::renew(int64_t id, Done done) {
  if (lifetime_.ended()) return Admission::kRefused;
  const Admission admission = claim_memory();
  if (admission == Admission::kRefused) {
    context_.counters.calls_refused.add();
    return admission;
  }
  if (ids_.empty()) context_.executor.defer(if_alive(lifetime_, [this] { propose(); }));
  MR_ASSERT(ids_.size() < mvcc::kLeasesAtOnce);
  ids_.push_back(id);
  batch_->waiting.push_back(std::move(done));
  if (ids_.size() == mvcc::kLeasesAtOnce) propose();
  return admission;
}

Renewals::Admission Renewals::claim_memory() {
  if (!batch_) batch_.reset(new Batch{MemoryCharge(memory_), MemoryCharge(reserve_)});
  const size_t reserved = batch_->reserved_renewals;
  if (batch_->memory.resize((ids_.size() - reserved + 1) * kRenewalBytes)) {
    return Admission::kAdmitted;
  }
  if (!batch_->reserve.resize((reserved + 1) * kRenewalBytes)) return Admission::kRefused;
  ++batch_->reserved_renewals;
  return reserve_->used() > reserve_->total() / 2 ? Admission::kAdmittedAsLast
                                                  : Admission::kAdmitted;
}

// Renewals go through the log, so the log orders each of them against the expiry of its lease, and
// every future leader applies a renewal that was acknowledged. The command reports one lease for
// each id, in the same order.
void Renewals::propose() {
  if (ids_.empty()) return;
  MR_ASSERT(batch_->waiting.size() == ids_.size());
  proposals_.propose([ids = std::exchange(ids_, {})](
                         mvcc::Origin origin) { return mvcc::encode_renew(origin, ids); },
                     Proposals::Terms::kAny,
                     [batch = std::move(batch_)](mvcc::Applied& applied) {
                       const Error error = applied.answer.error;
                       for (size_t i = 0; i < batch->waiting.size(); ++i) {
                         batch->waiting[i](error, error ? 0 : applied.leases.at(i).ttl_s);
                       }
                     });
}

void Renewals::close() {
  lifetime_.end();
  batch_.reset();
}

}  // namespace multiraft::etcd

#pragma once
// Most writes go to the log without passing the lock queue. The leader refuses those that would
// change a reserved key as if it were locked, which sends them to the queue.

#include <atomic>
#include <cstddef>
#include <string_view>

#include "base/coverage.h"
#include "host/write_gate.h"
#include "service/node_service.h"
#include "service/txn/lock_queue.h"

namespace multiraft::service {

class ReservationGate final : public host::WriteGate {
 public:
  /// Commands that pass are judged by `next`. Both must outlive this object.
  ReservationGate(const NodeServiceContext& context, host::WriteGate& next)
      : context_(context), next_(next) {}

  /// For the lock queues. While it is 0 they are not asked, so they need not exist yet.
  std::atomic<size_t>* reservations() { return &reservations_; }

  bool is_guarding(GroupId group) const override {
    return has_reservations(group) || next_.is_guarding(group);
  }
  Verdict judge(GroupId group, std::string_view command) override {
    if (has_reservations(group) && !queue_of(group).admits(group, command)) {
      MR_COVERAGE("service: write meets a reservation");
      return {.refusal = static_cast<uint64_t>(kv::ResultCode::kLocked)};
    }
    return next_.is_guarding(group) ? next_.judge(group, command) : Verdict();
  }

 private:
  const LockQueue& queue_of(GroupId group) const {
    return *context_.lock_queues[context_.host->worker_of(group)];
  }
  bool has_reservations(GroupId group) const {
    return reservations_ > 0 && queue_of(group).has_reservations(group);
  }

  const NodeServiceContext& context_;
  host::WriteGate& next_;
  std::atomic<size_t> reservations_ = 0;
};

}  // namespace multiraft::service

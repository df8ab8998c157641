#include "admission/write_pacer.h"

#include <algorithm>

namespace multiraft::admission {

std::vector<WritePacer::Debt> WritePacer::debts_of(const Write& write,
                                                   const std::vector<NodeId>& members) {
  const bool is_small = write.cost <= kSmallCostMax;
  std::vector<Debt> debts;
  for (const NodeId member : members) {
    const auto found = slow_nodes_.find(member);
    if (found == slow_nodes_.end()) continue;
    SlowNode& node = found->second;
    if (is_small && node.notice.spares_small_writes) continue;
    const uint64_t write_ns =
        (write.bytes + kWriteOverheadBytes) * env::kSecond / node.notice.flow_bytes_per_second;
    debts.push_back({&node.paid_at[{write.tenant, is_small}],
                     std::min(static_cast<int64_t>(write_ns), kWriteNsMax)});
  }
  return debts;
}

// Turns are given out on arrival, so that workers and groups share a flow in that order, and a
// write that would wait in vain is refused before it holds any memory.
std::optional<int64_t> WritePacer::reserve(const Write& write, int64_t wait_ns_max) {
  const std::vector<NodeId> members = members_(write.group);
  const env::MonotonicTime now = clock_.now();
  const MutexLock lock(mutex_);
  const std::vector<Debt> debts = debts_of(write, members);
  int64_t wait_ns = 0;
  for (const Debt& debt : debts) wait_ns = std::max(wait_ns, *debt.paid_at - now - kBurstNs);
  if (wait_ns > 0 && wait_ns > wait_ns_max) return std::nullopt;
  for (const Debt& debt : debts) *debt.paid_at = std::max(*debt.paid_at, now) + debt.write_ns;
  return wait_ns;
}

void WritePacer::cancel(const Write& write) {
  const std::vector<NodeId> members = members_(write.group);
  const MutexLock lock(mutex_);
  for (const Debt& debt : debts_of(write, members)) debt.paid_at->ns -= debt.write_ns;
}

uint64_t WritePacer::on_notice(NodeId node, const PaceNotice& notice) {
  const env::MonotonicTime now = clock_.now();
  const MutexLock lock(mutex_);
  if (notice.flow_bytes_per_second == 0) {
    slow_nodes_.erase(node);
    is_active_ = !slow_nodes_.empty();
    return 0;
  }
  SlowNode& slow = slow_nodes_[node];
  slow.notice = notice;
  slow.expires = now + kNoticeLifetimeNs;
  is_active_ = true;
  // A flow that uses a tenth of its rate is in debt for a tenth of the time. On average, the count
  // is therefore the sum of all flows in units of that rate.
  std::erase_if(slow.paid_at, [now](const auto& flow) { return flow.second <= now; });
  return slow.paid_at.size();
}

void WritePacer::expire() {
  if (!is_active()) return;
  const env::MonotonicTime now = clock_.now();
  const MutexLock lock(mutex_);
  std::erase_if(slow_nodes_, [now](const auto& node) { return node.second.expires <= now; });
  is_active_ = !slow_nodes_.empty();
}

size_t WritePacer::slow_nodes() const {
  const MutexLock lock(mutex_);
  return slow_nodes_.size();
}

}  // namespace multiraft::admission

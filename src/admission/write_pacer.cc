#include "admission/write_pacer.h"

#include <algorithm>

#include "base/limits.h"

namespace multiraft::admission {
namespace {

/// A minority cannot slow a flow down further. Beyond this, it falls behind.
constexpr uint64_t kMinorityBytesPerSecondMin = 4 * limits::kMiB;

bool is_small(const WritePacer::Write& write) { return write.cost <= WritePacer::kSmallCostMax; }

/// How many of the slowest members a group can do without.
size_t minority_of(const std::vector<NodeId>& members) {
  return members.empty() ? 0 : (members.size() - 1) / 2;
}

}  // namespace

// The debts of a large write begin with those to the minority. A small write has no such debts.
std::vector<WritePacer::Debt> WritePacer::debts_of(const Write& write,
                                                   const std::vector<NodeId>& members) {
  std::vector<SlowNode*> nodes;
  for (const NodeId member : members) {
    const auto found = slow_nodes_.find(member);
    if (found == slow_nodes_.end()) continue;
    if (is_small(write) && found->second.notice.spares_small_writes) continue;
    nodes.push_back(&found->second);
  }
  std::ranges::stable_sort(nodes, {},
                           [](const SlowNode* node) { return node->notice.flow_bytes_per_second; });
  const size_t minority = minority_of(members);
  std::vector<Debt> debts;
  for (size_t i = is_small(write) ? minority : 0; i < nodes.size(); ++i) {
    uint64_t rate = nodes[i]->notice.flow_bytes_per_second;
    if (i < minority) rate = std::max(rate, kMinorityBytesPerSecondMin);
    const uint64_t write_ns = (write.bytes + kWriteOverheadBytes) * env::kSecond / rate;
    debts.push_back({&nodes[i]->paid_at[{write.tenant, is_small(write)}],
                     std::min(static_cast<int64_t>(write_ns), kWriteNsMax)});
  }
  return debts;
}

// Turns are given out on arrival, so that workers and groups share a flow in that order, and a
// write that would wait in vain is refused before it holds any memory. A minority causes no
// refusal: a write that cannot wait for it takes no turn there.
std::optional<int64_t> WritePacer::reserve(const Write& write, int64_t wait_ns_max) {
  const std::vector<NodeId> members = members_(write.group);
  const size_t optional_debts = is_small(write) ? 0 : minority_of(members);
  const env::MonotonicTime now = clock_.now();
  const MutexLock lock(mutex_);
  std::vector<Debt> debts = debts_of(write, members);
  int64_t wait_ns = 0;
  for (size_t i = 0; i < debts.size(); ++i) {
    const int64_t turn_ns = *debts[i].paid_at - now - kBurstNs;
    if (turn_ns <= 0 || turn_ns <= wait_ns_max) {
      wait_ns = std::max(wait_ns, turn_ns);
    } else if (i < optional_debts) {
      debts[i].write_ns = 0;
    } else {
      return std::nullopt;
    }
  }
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

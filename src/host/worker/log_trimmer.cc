#include "host/worker/log_trimmer.h"

#include <algorithm>
#include <utility>
#include <vector>

#include "base/coverage.h"
#include "host/log_retention.h"

namespace multiraft::host {
namespace {

/// Logs can only be cut after a flush; asking more often would not make that faster.
constexpr int64_t kCutIntervalNs = env::kSecond;

}  // namespace

void LogTrimmer::trim_idle(const ReplicaTable& replicas) {
  // Each tick looks at some of the groups, so that every group is visited once per idle_ns.
  const std::vector<Replica*>& all = replicas.in_order();
  const auto ticks = static_cast<size_t>(
      std::max<int64_t>(options_.log_retention.idle_ns / options_.heartbeat_ns, 1));
  for (size_t n = (all.size() + ticks - 1) / ticks; n > 0; --n) {
    if (next_idle_ >= all.size()) next_idle_ = 0;
    all[next_idle_++]->trim_if_idle();
  }
}

void LogTrimmer::tick(const ReplicaTable& replicas, const log::Log& log, env::MonotonicTime now) {
  trim_idle(replicas);
  const LogRetentionLimits& limits = options_.log_retention;
  const log::LogRetained kept = log.retained();
  if (kept.entries <= limits.entries && kept.bytes <= limits.bytes) return;
  if (now < no_cut_before_) return;
  no_cut_before_ = now + kCutIntervalNs;
  MR_COVERAGE("worker keeps too much log");
  std::vector<LogTail> tails;
  tails.reserve(replicas.size());
  for (const Replica* replica : replicas.in_order()) tails.push_back(replica->log_tail());
  for (const GroupId group : groups_to_cut(limits, std::move(tails))) {
    replicas.find(group)->cut_for_space();
  }
}

}  // namespace multiraft::host

#include "server/memory_plan.h"

#include <algorithm>

#include "base/limits.h"
#include "host/options.h"
#include "service/watch/watch_feed.h"

namespace multiraft::server {

MemoryPlan plan_for_memory(uint64_t total_bytes) {
  MemoryPlan plan;
  plan.block_cache_bytes = std::max<uint64_t>(64 * limits::kMiB, total_bytes / 8);
  plan.watch_history_bytes = std::clamp<uint64_t>(total_bytes / 16, 32 * limits::kMiB,
                                                  service::HistoryLimits().bytes_per_node);
  plan.buffer_bytes = total_bytes / 8;
  plan.http_bytes = total_bytes / 8;
  plan.http_bytes_per_worker =
      std::clamp<uint64_t>(plan.http_bytes, 160 * limits::kMiB, 256 * limits::kMiB);
  plan.http_backlog_bytes = std::max<uint64_t>(16 * limits::kMiB, total_bytes / 32);
  plan.http_requests = std::max<uint64_t>(16'384, total_bytes / (32 * limits::kKiB));
  plan.etcd_bytes = total_bytes / 8;
  // The largest transaction locks 4 MiB of keys, and must fit into half of this.
  plan.lock_bytes = std::clamp<uint64_t>(total_bytes / 16, 16 * limits::kMiB, 128 * limits::kMiB);
  // A read that waits for the disk holds up to about 4 MiB that are not charged to any budget.
  plan.read_threads_max =
      static_cast<uint32_t>(std::clamp<uint64_t>(total_bytes / (32 * limits::kMiB), 3, 64));
  plan.workers_max = static_cast<uint32_t>(
      std::clamp<uint64_t>(plan.buffer_bytes / host::kWorkerBufferBytesMin, 1, 64));
  return plan;
}

}  // namespace multiraft::server

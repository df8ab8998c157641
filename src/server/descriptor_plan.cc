#include "server/descriptor_plan.h"

#include <algorithm>

#include "base/limits.h"

namespace multiraft::server {
namespace {

/// For standard streams, listeners, lock files, the engine's own files, snapshots and the reserve
/// of the file system.
constexpr uint64_t kFixed = 64;
/// For the poller, io_uring and the current segments of a worker.
constexpr uint64_t kPerWorker = 12;
/// A read from a table file that is not open must first open it and load its index, so the engine
/// should keep all of them open. Each then takes about 10 KiB.
constexpr uint64_t kMemoryBytesPerEngineFile = 128 * limits::kKiB;
constexpr uint64_t kEngineFilesOfSmallNode = 4'096;
constexpr uint64_t kLogFilesMax = 8'192;
constexpr uint64_t kRaftConnectionsMax = 8'192;
constexpr uint64_t kProbesMax = 256;
/// Per worker and node. Usually one node at most hangs and keeps all of them in use.
constexpr uint64_t kForwardsMax = 128;
/// Even with an absurdly low limit the node must be reachable.
constexpr uint64_t kLeast = 16;

}  // namespace

DescriptorPlan plan_for_descriptors(uint64_t limit, uint32_t workers, uint32_t engine_files,
                                    bool serves_etcd, uint64_t memory_bytes) {
  const uint64_t fixed = kFixed + kPerWorker * workers;
  const uint64_t free = limit > fixed ? limit - fixed : 0;
  const uint64_t engine_max =
      std::max(kEngineFilesOfSmallNode, memory_bytes / kMemoryBytesPerEngineFile);
  const uint64_t engine = engine_files == 0
                              ? std::clamp(free / 4, kLeast, engine_max)
                              : std::max(kLeast, std::min<uint64_t>(engine_files, free / 2));
  const uint64_t log = std::min(free / 8, kLogFilesMax);
  const uint64_t raft = std::clamp(free / 8, kLeast, kRaftConnectionsMax);
  const uint64_t forwards = std::clamp<uint64_t>(free / 16 / workers, 1, kForwardsMax);
  const uint64_t taken = engine + log + raft + forwards * workers;
  const uint64_t left = free > taken ? free - taken : 0;
  const uint64_t clients =
      serves_etcd ? std::min<uint64_t>(left / 2, limits::kHttpConnectionsMax + kProbesMax) : left;
  const uint64_t probes = std::clamp(clients / 8, kLeast / 2, kProbesMax);
  DescriptorPlan plan;
  plan.engine_files_max = static_cast<int>(engine);
  plan.raft_connections_max = raft;
  plan.forward_connections_max = forwards;
  plan.etcd_descriptors_max = serves_etcd ? std::max(kLeast, left - clients) : 0;
  plan.http_probes_max = probes;
  plan.http_connections_max = std::clamp<uint64_t>(clients > probes ? clients - probes : 0, kLeast,
                                                   limits::kHttpConnectionsMax);
  return plan;
}

}  // namespace multiraft::server

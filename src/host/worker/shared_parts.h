#pragma once
// What all workers of a node share.

#include <atomic>
#include <cstdint>
#include <memory>
#include <vector>

#include "env/blocking_pool.h"
#include "env/env.h"
#include "host/disk/disk_guard.h"
#include "host/listener.h"
#include "host/options.h"
#include "host/snapshot/snapshot_store.h"
#include "host/worker/flush_pacer.h"
#include "host/worker/node_logs.h"
#include "host/worker/nursery.h"
#include "host/worker/state_remover.h"
#include "host/worker/worker_count.h"
#include "nodes/liveness/pulse_board.h"
#include "transport/transport.h"

namespace multiraft::host {

class Worker;

/// The node as seen by its workers. The host makes the parts when it starts; after that they may be
/// used on any thread.
struct SharedParts {
  SharedParts(HostOptions given, env::Environment& environment, HostListener& owner);

  uint32_t worker_of(GroupId group) const {
    return worker_of_group(group, static_cast<uint32_t>(workers.size()));
  }
  Worker& owner_of(GroupId group) const { return *workers[worker_of(group)]; }

  HostOptions options;
  env::Environment& env;
  HostListener& listener;
  nodes::PulseBoard pulses;
  NodeLogs logs;
  std::atomic<uint32_t> threads_in_use;  ///< See Spreading.
  std::unique_ptr<SnapshotStore> snapshots;
  std::unique_ptr<DiskGuard> disk;
  FlushPacer flushes;
  std::atomic<uint32_t> snapshots_sending{0};  ///< By all workers, at the moment.
  std::atomic<uint64_t> read_steps{0};         ///< See WatchedRead.
  std::atomic<bool> is_measuring{false};       ///< See SnapshotMeter.
  std::unique_ptr<env::BlockingPool> pool;
  std::unique_ptr<StateRemover> remover;
  Nursery nursery;
  std::vector<std::unique_ptr<Worker>> workers;
  std::unique_ptr<transport::Transport> transport;
};

}  // namespace multiraft::host

#pragma once
// The settings with which a host starts.

#include <algorithm>
#include <atomic>
#include <cstdint>
#include <functional>
#include <string>
#include <string_view>
#include <vector>

#include "base/limits.h"
#include "env/env.h"
#include "host/compaction.h"
#include "host/log_retention.h"
#include "log/log.h"
#include "multiraft/state_machine.h"
#include "multiraft/types.h"
#include "transport/transport.h"

namespace multiraft::host {

class WriteGate;

/// Enough for the largest request.
inline constexpr uint64_t kWorkerBufferBytesMin = 64 * limits::kMiB;

/// One worker's part of a limit for the whole node. Fixed parts spare the workers a shared counter.
inline uint64_t worker_share(uint64_t node_bytes, uint32_t workers,
                             uint64_t bytes_min = kWorkerBufferBytesMin) {
  return std::clamp<uint64_t>(node_bytes / workers, bytes_min,
                              limits::kPendingWriteBytesPerWorkerMax);
}

struct HostOptions {
  std::string state_dir;
  transport::Identity identity;
  /// What an earlier process of this node learned about others (Transport::boots()).
  std::vector<wire::BootRecord> boots;
  std::string raft_address;  ///< The address at which other nodes reach this one.
  env::Address listen;
  /// Limit for connections that other nodes open to this one.
  size_t connections_max = transport::TransportOptions().connections_max;
  /// While the state directory has several logs, their number replaces this one.
  uint32_t workers = 1;
  uint32_t logs = 1;  ///< NodeHost::start() sets it from the state directory.
  /// Whether workers may change their threads, in order to share one while the load is small. If
  /// so, engines and state machines must not depend on thread-local state.
  bool moves_workers = true;
  /// Memory of the whole node for each of three uses: writes that wait for a window, writes in
  /// progress, and messages that wait to be sent. See worker_share().
  uint64_t buffer_bytes = UINT64_MAX;
  /// A worker gets at least this much of them. It must be a few times the largest command.
  uint64_t worker_buffer_bytes_min = kWorkerBufferBytesMin;
  /// Memory of the whole node for cached log entries. A worker's part has no minimum, because
  /// entries can be read back from the disk, and is at most worker_buffer_bytes().
  uint64_t log_cache_bytes = UINT64_MAX;
  int64_t heartbeat_ns = 100 * env::kMillisecond;   ///< One tick of the Raft core.
  int64_t election_ns = 1'000 * env::kMillisecond;  ///< A multiple of heartbeat_ns.
  int64_t request_timeout_ns = 5 * env::kSecond;    ///< Time limit for writes and reads.
  /// Replicas promise to stay with their leader for a while (raft::Config::promise_ms). This gives
  /// the leader a lease, so that reads with ReadMode::kLease need no round of messages. The price:
  /// no new leader before the promises expire, even if the old one is known to have ended.
  bool leases = false;
  bool hibernate = true;  ///< Idle groups exchange no heartbeats (raft::Config::liveness).
  log::WriterKind log_writer = log::WriterKind::kAuto;
  uint64_t log_segment_bytes = limits::kLogSegmentBytes;
  uint32_t log_segments_kept = 3;    ///< For each worker that uses the log.
  uint32_t log_spares_max = 2;       ///< Likewise.
  LogCutLimits compaction;           ///< Limits for each group.
  LogRetentionLimits log_retention;  ///< Limits for each worker.
  /// While a member receives a snapshot and catches up afterwards, the log is kept for it; but not
  /// if it makes no progress for this long.
  int64_t catch_up_silence_ns = limits::kCatchUpSilenceSeconds * env::kSecond;
  uint64_t snapshot_bytes_per_second = 0;  ///< For the whole node; 0: unlimited.
  /// Returns the engine that holds a group's state. Engines must outlive the host.
  std::function<StateMachineEngine&(GroupId)> engine;
  /// All engines that `engine` can return. After the start they are searched for states of replicas
  /// that no longer exist, which are deleted.
  std::vector<StateMachineEngine*> engines;
  /// Whether a replica was destroyed on this node or on an earlier disk of it. A split that is
  /// applied late, or again after a crash, must not create it again. Null: none was. Any thread.
  std::function<bool(ReplicaId)> was_destroyed;
  /// Whether a replica in the log must be retired (NodeHost::retire()) before it can receive a
  /// message. It is asked during the start, which an error ends. Null: none must.
  std::function<Result<bool>(GroupId, ReplicaId)> starts_retired;
  /// Whether a client's command makes the state grow; a leader refuses such commands unless it
  /// and a majority of the voters have disk space. Null: none does. Any thread.
  std::function<bool(GroupId, std::string_view command)> increases_state_size;
  /// Whether another node has reported that its disk is nearly full. Must be cheap. Any thread.
  std::function<bool(NodeId)> has_low_disk = [](NodeId) { return false; };
  /// Whether a command is accepted even while the group's writes or the engine fall behind, because
  /// it is small and refusing it for long would lose data. Null: none is. Not called for group 0.
  std::function<bool(std::string_view command)> is_vital;
  /// Whether nobody waits for a command, so that a busy leader may keep it for a few milliseconds
  /// (replica/linger.h). NodeHost::resume_writes() asks again. On the group's worker. May be null.
  std::function<bool(GroupId, std::string_view command)> may_linger;
  /// Must outlive the host. Null: all writes pass.
  WriteGate* write_gate = nullptr;
  /// Frees disk space; see DiskGuard::Hooks::reclaim. May be null.
  std::function<void(bool low, std::atomic<bool>& cancelled)> reclaim_space;
  /// The time for commands that take it (StateMachine::takes_time()). Null: that of the machine.
  const env::Clock* command_clock = nullptr;
  /// While this returns false, leaders keep such commands waiting. Any thread.
  std::function<bool()> knows_time = [] { return true; };
  /// Whether operators want a node to lead nothing. It then leads only if no other member can. Any
  /// thread.
  std::function<bool(NodeId)> is_drained = [](NodeId) { return false; };
  /// Sees each client's command that this node proposes as leader, on the group's worker. May be
  /// null.
  std::function<void(GroupId, std::string_view payload)> on_propose;
  /// Whether somebody waits for each change of this state, as a watcher does. If not, a busy
  /// follower applies in sweeps (replica/apply_pace.h); reads end that by themselves. Called once
  /// per tick, on the group's worker. Null: always. Not called for group 0.
  std::function<bool(GroupId, StateMachine&)> is_awaited;
  /// The lowest index at which a replica that takes over this state may continue. The lost members
  /// may have issued revisions far above their indexes. Called on the group's worker. Null: any.
  /// Not called for group 0.
  std::function<LogIndex(StateMachine&)> takeover_index_min;

  /// A follower that needs longer to apply an entry leaves reads to its leader. A busy follower
  /// needs up to two heartbeats, because it applies in sweeps.
  int64_t lag_ns_max() const { return std::max(election_ns / 2, 4 * heartbeat_ns); }
  uint32_t log_of(uint32_t worker) const { return worker % logs; }
  uint32_t workers_per_log() const { return workers / logs; }
  bool shares_log() const { return workers > logs; }
  uint64_t worker_buffer_bytes() const {
    return worker_share(buffer_bytes, workers, worker_buffer_bytes_min);
  }
  uint64_t worker_log_cache_bytes() const {
    return std::min(log_cache_bytes / workers, worker_buffer_bytes());
  }
};

}  // namespace multiraft::host

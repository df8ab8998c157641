#pragma once
// The settings of one run of multiraft_sim. They are all drawn from the seed, so a seed and the
// name of a schedule reproduce a run. Each run enables a random subset of the faults at random
// rates (swarm testing).

#include <array>
#include <cstdint>
#include <optional>
#include <string_view>

#include "base/limits.h"
#include "env/clock.h"
#include "host/options.h"
#include "sim_machine.h"

namespace multiraft::sim {

/// The faults that a run can contain. README.md describes each of them.
enum class Fault : uint8_t {
  kCrash,
  kCrashAtOperation,
  kRestart,
  kPause,
  kCutNode,
  kCutOneWay,
  kPartition,
  kBreakConnections,
  kDropConnections,
  kSlowNetwork,
  kSlowDisk,
  kHungDisk,
  kDiskError,
  kFullDisk,
  kStalledEngine,
  kClockRate,
  kTransfer,
  kCreateGroup,
  kAddMember,
  kRemoveMember,
  kLostDisk,
  kOlderDisk,
  kFlippedBit,
  kSplit,
  kNewAddress,
  kSlowEngine,
  kFlippedOnWire,
  kFlippedInMemory,
  kDeleteGroup,
  kRemoveNode,
  kDrainNode,
  kMoveReplica,
  kDuringSnapshot,
  kLostDatagrams,
  kChangeRules,
  kZoneOutage,
  kDuringTransaction,
  kWeakNode,
};
inline constexpr size_t kFaults = 38;
std::string_view fault_name(Fault fault);

/// Biased schedules find errors that uniformly random faults miss.
enum class Schedule : uint8_t {
  kSwarm,            ///< A random subset of all faults at random rates.
  kQuickRestarts,    ///< Followers restart while forwarded requests wait.
  kCrashLoop,        ///< A busy node crashes many times within one request timeout.
  kReadPause,        ///< Leaders stop or are cut off, with reads and leases open.
  kFigure8,          ///< A leader replicates to one member and is lost; the others elect.
  kAba,              ///< The log of one node writes slowly while leaders change.
  kStalledEngine,    ///< Engines accept nothing for a while.
  kReconfiguration,  ///< Members change all the time, under partitions.
  kShrinking,        ///< Nodes leave one after the other, until few are left.
  kSwizzle,          ///< Nodes are cut off one by one and return in another order.
  kLagging,          ///< Short logs, and members that need snapshots.
  kCrashEveryWrite,  ///< Crashes at any operation of the disk.
  kBadDisk,          ///< Disks are full, slow, failing, lost or damaged.
  kOlderDisk,        ///< A node comes back with an older copy of its disk.
  kOverload,         ///< More writes wait than the workers have space for.
  kOneSickNode,      ///< One node fails, and the others must keep accepting writes.
  // Ranges that divide.
  kSplitCrash,            ///< Power lost at operations of the disks around a split.
  kBirthCrash,            ///< Power lost between the durable split and the offspring's log.
  kEarlyVotes,            ///< Offspring elect while a member has not applied the splits.
  kBehindSplits,          ///< A member misses many splits, one after the other.
  kOffspringRemoved,      ///< The offspring's replica is removed, then power is lost.
  kOffspringReplaced,     ///< It is removed and made again before its node applies the split.
  kParentMoves,           ///< The parent's replica leaves its node right after the split.
  kSplitSnapshots,        ///< Snapshots of parent and offspring in any order, and crashes.
  kSplitAndMembers,       ///< Splits and changes of members back to back, over new leaders.
  kAbandonedReservation,  ///< The leader that prepares a split is lost; the next splits elsewhere.
  kPausedParent,          ///< The parent's leader stands still at the split, with a lease.
  kEntityTags,            ///< Conditional writes to keys that move from range to range.
  kRepeatedWrites,        ///< Writes are sent again after their keys have moved.
  kPages,                 ///< Scans go on while every range divides.
  kMoves,                 ///< Moves are cancelled, and their targets fail at each step.
  kFullRange,             ///< A range outgrows its limit while group 0 has no quorum.
  // Ranges that merge.
  kMergePages,       ///< Scans and conditional writes go on while every range splits and merges.
  kMergeLeaders,     ///< Leaders change and messages are lost at each step.
  kMergeCancelled,   ///< The cancellation races the absorb.
  kMergeSnapshot,    ///< A node goes down after it was ready, and returns by a snapshot.
  kMergeSlow,        ///< A node is slow to absorb, and then may lose its replica.
  kMergeAfterSplit,  ///< The right range has an offspring that is not born yet.
  kMergeCrash,       ///< Power lost at operations of the disks around a merge.
  /// Clocks break the assumption of leases, so a stale read is expected. No seed chooses it.
  kBrokenClocks,
  /// Zones fail in turn, each as soon as health is ok. No seed chooses it, because it runs long.
  kZones,
  /// Adds snapshots and feeds to the schedule that the seed chooses. No seed chooses it itself.
  kHistory,
  /// One node at a time is weak, and no call of a client may suffer. No seed chooses it.
  kWeak,
};
inline constexpr size_t kSchedules = 43;
std::string_view schedule_name(Schedule schedule);
std::optional<Schedule> schedule_by_name(std::string_view name);
inline constexpr bool is_about_ranges(Schedule schedule) {
  return schedule >= Schedule::kSplitCrash && schedule <= Schedule::kMergeCrash;
}
inline constexpr bool is_about_merges(Schedule schedule) {
  return schedule >= Schedule::kMergePages && schedule <= Schedule::kMergeCrash;
}
/// Half of the seeds use kSwarm. The others take the biased schedules in turn. With
/// `merges`, half of both take those about merges instead.
Schedule schedule_of_seed(uint64_t seed, bool merges);

/// The limits of docs/limits.md for saved values. The seed chooses them, so that PinJudge knows
/// them without asking a node.
struct SavedLimits {
  uint64_t entry_bytes = 64 * limits::kMiB;
  uint64_t range_bytes = 1'024 * limits::kMiB;
  uint64_t node_bytes = UINT64_MAX;  ///< In place of a tenth of its disk.

  bool is_range_small() const { return range_bytes < SavedLimits().range_bytes; }
};

struct Settings {
  uint64_t seed = 0;
  Schedule schedule = Schedule::kSwarm;

  // -- The cluster.
  uint64_t nodes = 3;
  uint64_t groups = 2;
  uint32_t workers = 1;  ///< Decides the number of workers of each node: workers_of().
  uint32_t workers_max = 3;
  int64_t heartbeat_ns = 0;
  int64_t heartbeats_per_election = 10;
  bool leases = false;
  bool labels = false;              ///< Nodes are in zones, and one has a slow disk.
  bool repairs_groups = false;      ///< As -repair_groups.
  bool compares = false;            ///< Replicas compare their states during the run.
  bool uring = false;               ///< Write the log through the simulated io_uring.
  uint64_t compare_elections = 72;  ///< The interval of these comparisons, in election timeouts.
  SimEngineOptions engine;
  uint64_t log_entries = 0;  ///< Longer logs are shortened.
  /// For each worker's waiting writes, cached entries and queued messages.
  uint64_t worker_buffer_bytes = host::kWorkerBufferBytesMin;

  // -- The clients.
  uint64_t clients = 4;
  uint64_t operations = 0;  ///< Total of all clients, roughly.
  uint64_t keys = 1;        ///< Per group.
  uint64_t value_bytes = 0;
  uint64_t large_value_bytes = 0;  ///< Unless it is 0, some values have up to this size instead.
  double reads = 0.5;
  double deletes = 0.1;
  double conditions = 0;  ///< Share of conditional writes and transactions.
  double through_leader = 0.5;

  // -- The sharded keyspace and its clients.
  uint64_t range_clients = 4;
  uint64_t range_operations = 0;  ///< Approximate number for all clients together.
  uint64_t range_keys = 1;
  uint64_t ranges_max = 14;      ///< Operators ask for no more; they would only cost time.
  uint64_t range_bytes_max = 0;  ///< Larger ranges are split automatically. 0: none are.
  bool merges = false;           ///< Operators and placement merge ranges.
  bool merges_all = false;       ///< All ranges are small enough for placement to merge them.
  double repeatable_writes = 0;  ///< Share of writes with an idempotency key.
  bool sharing = false;          ///< SharingClients take part.
  bool appends = false;          ///< LogClients take part.
  bool upgrades = false;         ///< The cluster is founded with the oldest version that serves.

  // -- The front door.
  bool http = false;   ///< Nodes have HTTP servers, which most clients of the keyspace use.
  bool users = false;  ///< The nodes are secure, and those clients have credentials.
  uint64_t pipeline_max = 64;
  uint64_t unsent_bytes_max = limits::kMiB;
  uint64_t socket_buffer_bytes = 256 * limits::kKiB;

  bool store = false;  ///< There is a store, with clients of the etcd API.

  bool history = false;  ///< Clients take snapshots and consume feeds.
  SavedLimits saved_limits;

  // -- The faults.
  uint64_t chaos_elections = 30;  ///< Duration of the faults, in election timeouts.
  uint64_t faults = 20;           ///< Number of faults.
  std::array<uint32_t, kFaults> weights{};

  int64_t election_ns() const { return heartbeats_per_election * heartbeat_ns; }
  int64_t request_timeout_ns() const { return 5 * election_ns(); }
  /// How long an HTTP server waits for a client that does not send or read.
  int64_t http_timeout_ns() const { return 5 * election_ns(); }
  int64_t http_idle_ns() const { return 10 * election_ns(); }
  uint32_t workers_of(uint64_t node) const {
    return 1 + (workers + static_cast<uint32_t>(node)) % workers_max;
  }
  uint32_t& weight(Fault fault) { return weights[static_cast<size_t>(fault)]; }
  bool has(Fault fault) const { return weights[static_cast<size_t>(fault)] > 0; }

  static Settings of(uint64_t seed, Schedule schedule, bool merges);
};

}  // namespace multiraft::sim

#include "settings.h"

#include "base/prng.h"

namespace multiraft::sim {
namespace {

constexpr std::array<std::string_view, kFaults> kFaultNames = {
    "crash",
    "crash at an operation of the disk",
    "restart",
    "pause",
    "node cut off",
    "one way cut",
    "partition",
    "connections broken",
    "connections dropped, what was sent arrives later",
    "slow network",
    "slow disk",
    "hung disk",
    "disk error",
    "full disk",
    "stalled engine",
    "clock rate",
    "transfer",
    "group created",
    "member added",
    "member removed",
    "disk lost",
    "older disk",
    "flipped bit",
    "range divided",
    "new address",
    "slow engine",
    "bit flipped on the wire",
    "bit flipped in memory",
    "group deleted",
    "node removed",
    "node drained",
    "replica moved",
    "snapshot disturbed",
    "datagrams lost and duplicated",
    "rules changed",
    "zone outage",
    "fault at the next step of a transaction",
    "weak node"};

constexpr std::array<std::string_view, kSchedules> kScheduleNames = {
    "swarm",
    "quick-restarts",
    "crash-loop",
    "read-pause",
    "figure8",
    "aba",
    "stalled-engine",
    "reconfiguration",
    "shrinking",
    "swizzle",
    "lagging",
    "crash-every-write",
    "bad-disk",
    "older-disk",
    "overload",
    "one-sick-node",
    "split-crash",
    "birth-crash",
    "early-votes",
    "behind-splits",
    "offspring-removed",
    "offspring-replaced",
    "parent-moves",
    "split-snapshots",
    "split-and-members",
    "abandoned-reservation",
    "paused-parent",
    "entity-tags",
    "repeated-writes",
    "pages",
    "moves",
    "full-range",
    "merge-pages",
    "merge-leaders",
    "merge-cancelled",
    "merge-snapshot",
    "merge-slow",
    "merge-after-split",
    "merge-crash",
    "broken-clocks",
    "zones",
    "history",
    "weak",
};

/// The share of seeds with up to 7 nodes, 200 groups and 30 election timeouts of faults.
constexpr double kLargeRuns = 0.015;
constexpr uint64_t kLargeValueBytes = 9'000;
/// Half of it, the limit for one group, has space for a transaction with three large values.
constexpr uint64_t kSmallBufferBytes = 64 * limits::kKiB;

/// A number between `low` and `high`. Each order of magnitude is equally likely.
uint64_t log_uniform(Prng& prng, uint64_t low, uint64_t high) {
  uint64_t top = high;
  while (top > low && prng.chance(0.5)) top = std::max(low, top / 2);
  return prng.between(low, top);
}

void draw_cluster(Prng& prng, Settings& s) {
  s.nodes = prng.between(3, prng.chance(0.25) ? 7 : 5);
  // Many groups cost much time and find little that a few groups do not find.
  s.groups = log_uniform(prng, 2, prng.chance(0.1) ? 200 : 24);
  s.workers = static_cast<uint32_t>(prng.between(1, 3));
  constexpr int64_t kHeartbeats[] = {20, 50, 100};
  s.heartbeat_ns = kHeartbeats[prng.below(3)] * env::kMillisecond;
  s.leases = prng.chance(0.4);
  s.uring = prng.chance(0.4);
  s.engine.kind = prng.chance(0.7) ? MachineKind::kDisk : MachineKind::kMemory;
  s.engine.unflushed_max = log_uniform(prng, 1, 500);
  s.engine.announces_stalls = prng.chance(0.5);
  s.log_entries = log_uniform(prng, 10, 2'000);
  if (prng.chance(0.2)) s.worker_buffer_bytes = kSmallBufferBytes;
}

void draw_clients(Prng& prng, Settings& s) {
  s.clients = prng.between(4, prng.chance(0.3) ? 64 : 12);
  s.operations = 500;
  s.keys = prng.between(1, 4);
  s.value_bytes = prng.chance(0.1) ? kLargeValueBytes : 0;
  s.reads = 0.2 + 0.1 * static_cast<double>(prng.below(6));
  s.deletes = prng.chance(0.5) ? 0.1 : 0;
  s.through_leader = 0.25 * static_cast<double>(prng.below(4));
}

void draw_ranges(Prng& prng, Settings& s) {
  s.range_clients = prng.between(2, 8);
  s.range_operations = 200;
  s.range_keys = prng.between(2, 10);
  // One or two keys.
  if (prng.chance(0.4)) s.range_bytes_max = s.value_bytes == 0 ? 30 : 2 * s.value_bytes;
  s.repeatable_writes = prng.chance(0.5) ? 0.5 : 0;
}

void draw_faults(Prng& prng, Settings& s) {
  s.faults = log_uniform(prng, 4, 40);
  for (uint32_t& weight : s.weights) {
    if (&weight == &s.weight(Fault::kZoneOutage)) continue;  // It depends on the labels.
    if (&weight == &s.weight(Fault::kWeakNode)) continue;    // It is drawn last.
    if (prng.chance(0.4)) weight = 1 + static_cast<uint32_t>(prng.below(4));
  }
  // An older disk is noticed only while the other nodes run and remember
  // (docs/adr/0010-state-rollback.md), so it has a schedule of its own.
  s.weight(Fault::kOlderDisk) = 0;
}

/// Ranges divide in every seed.
void divide(Prng& prng, Settings& s) {
  s.weight(Fault::kSplit) = 1 + static_cast<uint32_t>(prng.below(4));
}

/// Whatever the schedule, some seeds have labels, rules and comparisons. Most have merges, because
/// they are on by default.
void draw_upkeep(Prng& prng, Settings& s) {
  s.labels = prng.chance(0.4);
  s.weight(Fault::kChangeRules) = prng.chance(s.labels ? 0.5 : 0.1) ? 2 : 0;
  s.merges = prng.chance(0.75) || s.merges;
  s.merges_all = s.merges && s.range_bytes_max == 0 && prng.chance(0.5);
  s.compares = prng.chance(0.2);
}

/// Turns off all faults except these.
void only(Settings& s, std::initializer_list<std::pair<Fault, uint32_t>> weights) {
  s.weights.fill(0);
  for (const auto& [fault, weight] : weights) s.weight(fault) = weight;
}

void bias_to_ranges(Prng& prng, Settings& s) {
  s.groups = 2;
  s.operations = 100;
  s.range_clients = prng.between(4, 12);
  s.range_operations = 400;
  only(
      s,
      {{Fault::kBreakConnections, 1}, {Fault::kDuringSnapshot, 1}, {Fault::kDuringTransaction, 1}});
  switch (s.schedule) {
    case Schedule::kBirthCrash:
      s.engine.kind = MachineKind::kDisk;
      break;
    case Schedule::kEarlyVotes:
      // Such a worker keeps only a few messages for replicas that it does not have yet.
      if (prng.chance(0.5)) s.worker_buffer_bytes = kSmallBufferBytes;
      break;
    case Schedule::kBehindSplits:
    case Schedule::kSplitSnapshots:
      s.log_entries = prng.chance(0.6) ? 10 : 1'000;
      break;
    case Schedule::kPausedParent:
      s.leases = true;
      s.reads = 0.6;
      break;
    case Schedule::kEntityTags:
      s.conditions = 1;
      s.range_keys = 2;
      s.reads = 0.3;
      break;
    case Schedule::kRepeatedWrites:
      s.repeatable_writes = 1;
      s.range_keys = 3;
      s.reads = 0.3;
      only(s, {{Fault::kRestart, 2}, {Fault::kCrash, 2}, {Fault::kCutNode, 1}});
      break;
    case Schedule::kPages:
      s.reads = 0.7;
      s.range_keys = 10;
      break;
    case Schedule::kMergePages:
      s.conditions = 0.7;
      s.repeatable_writes = 0.5;
      s.range_keys = prng.between(2, 6);
      break;
    case Schedule::kMergeSnapshot:
      s.log_entries = 10;
      s.reads = 0.2;
      s.range_operations = 800;
      break;
    case Schedule::kMoves:
      s.nodes = prng.between(4, 5);
      break;
    case Schedule::kFullRange:
      // Five nodes, so that a range can have a majority where group 0 has none.
      s.nodes = 5;
      s.heartbeat_ns = 100 * env::kMillisecond;
      s.value_bytes = 0;
      s.range_bytes_max = 100;
      s.reads = 0.2;
      break;
    default:
      break;
  }
}

void bias(Prng& prng, Settings& s) {
  if (is_about_ranges(s.schedule)) return bias_to_ranges(prng, s);
  switch (s.schedule) {
    case Schedule::kSwarm:
    default:
      break;
    case Schedule::kQuickRestarts:
      s.groups = prng.between(2, 4);
      s.through_leader = 0;
      only(s, {{Fault::kCutOneWay, 1}});
      break;
    case Schedule::kCrashLoop:
      // Many requests to few groups, whose quorum needs more than the leader and one member.
      s.nodes = prng.between(4, 5);
      s.groups = 2;
      s.clients = prng.between(16, 64);
      s.operations = 4'000;
      s.value_bytes = 0;
      s.chaos_elections = 15;
      s.through_leader = 0;
      only(s, {{Fault::kCutOneWay, 1}});
      break;
    case Schedule::kReadPause:
    case Schedule::kBrokenClocks:
      s.leases = prng.chance(0.75) || s.schedule == Schedule::kBrokenClocks;
      s.groups = prng.between(2, 4);
      s.operations = 1'500;
      s.reads = 0.7;
      s.through_leader = 0.5;
      only(s, {{Fault::kClockRate, 1}});
      break;
    case Schedule::kFigure8:
    case Schedule::kAba:
    case Schedule::kSwizzle:
      only(s, {{Fault::kBreakConnections, 1}});
      break;
    case Schedule::kStalledEngine:
      only(s, {{Fault::kStalledEngine, 6},
               {Fault::kSlowEngine, 2},
               {Fault::kCrash, 1},
               {Fault::kTransfer, 1}});
      break;
    case Schedule::kReconfiguration:
      only(s, {{Fault::kAddMember, 4},
               {Fault::kRemoveMember, 4},
               {Fault::kCreateGroup, 1},
               {Fault::kDeleteGroup, 1},
               {Fault::kCrash, 1},
               {Fault::kCutNode, 1},
               {Fault::kCutOneWay, 1}});
      break;
    case Schedule::kShrinking:
      s.nodes = prng.between(3, prng.chance(0.5) ? 5 : 3);
      s.groups = prng.between(2, 4);
      only(s, {{Fault::kCrash, 1}, {Fault::kPause, 1}});
      break;
    case Schedule::kLagging:
      s.log_entries = 10;
      s.value_bytes = kLargeValueBytes;
      only(s, {{Fault::kCutNode, 3}, {Fault::kCrash, 3}, {Fault::kDuringSnapshot, 6}});
      break;
    case Schedule::kCrashEveryWrite:
      s.faults = 40;
      only(s, {{Fault::kCrashAtOperation, 1}});
      break;
    case Schedule::kBadDisk:
      only(s, {{Fault::kSlowDisk, 2},
               {Fault::kHungDisk, 2},
               {Fault::kDiskError, 2},
               {Fault::kFullDisk, 2},
               {Fault::kLostDisk, 1},
               {Fault::kFlippedBit, 1}});
      break;
    case Schedule::kOlderDisk:
      only(s, {{Fault::kOlderDisk, 4}, {Fault::kBreakConnections, 1}, {Fault::kTransfer, 1}});
      break;
    case Schedule::kOneSickNode:
      // Few requests, so that some groups hibernate.
      s.operations = 50;
      only(s, {});
      break;
    case Schedule::kOverload:
      s.clients = 64;
      s.reads = 0.2;
      s.value_bytes = kLargeValueBytes;
      s.worker_buffer_bytes = kSmallBufferBytes;
      only(s, {{Fault::kPartition, 2}, {Fault::kHungDisk, 1}, {Fault::kStalledEngine, 1}});
      break;
  }
}

/// Most errors need a coincidence, not a large cluster. Many short runs with few nodes meet more
/// coincidences in the same time than a few long ones, and their traces are easier to read.
void make_small(Prng& prng, Settings& s) {
  uint64_t nodes_min = s.schedule == Schedule::kMoves || s.schedule == Schedule::kCrashLoop ? 4 : 3;
  if (s.schedule == Schedule::kFullRange) nodes_min = 5;
  s.nodes = std::min(s.nodes, prng.chance(0.8) ? nodes_min : 5);
  s.groups = std::min(s.groups, prng.between(2, 3));
  s.workers_max = prng.chance(0.7) ? 1 : 2;
  if (prng.chance(0.7)) s.heartbeats_per_election = 5;
  if (s.schedule != Schedule::kBehindSplits && s.schedule != Schedule::kPages) s.ranges_max = 7;
  s.operations /= 5;
  s.range_operations /= 5;
  s.chaos_elections /= 3;
  s.faults = (s.faults + 1) / 2;
}

/// Health and placement take seconds whatever the election timeout is, so a long timeout makes the
/// run cheaper.
void bias_to_zones(Prng& prng, Settings& s) {
  constexpr uint64_t kNodes[] = {4, 5, 6, 6, 6, 7, 9};
  s.nodes = kNodes[prng.below(std::size(kNodes))];
  s.groups = std::min<uint64_t>(s.groups, 3);
  s.labels = true;
  s.repairs_groups = prng.chance(0.5);
  s.heartbeat_ns = 100 * env::kMillisecond;
  s.heartbeats_per_election = 5;
  s.chaos_elections = 150;
  s.faults = 150;  // The pauses between the rounds are short.
  only(s, {{Fault::kSplit, 1}});
}

/// One such value exceeds the size of a range, so that the range is split around it.
void draw_large_values(Prng& prng, Settings& s) {
  if (s.range_bytes_max == 0 || s.schedule == Schedule::kFullRange || !prng.chance(0.4)) return;
  s.large_value_bytes = std::min(10 * s.range_bytes_max, kLargeValueBytes);
}

/// The limits have room for a few values, and a large value may exceed them alone.
void draw_saved_limits(Prng& prng, Settings& s) {
  const uint64_t row_bytes = s.value_bytes + 50;
  SavedLimits& saved = s.saved_limits;
  if (prng.chance(0.4)) {
    saved.range_bytes = prng.between(2, 20) * row_bytes;
    if (prng.chance(0.3)) saved.node_bytes = prng.between(1, 3) * saved.range_bytes;
  }
  if (prng.chance(0.4)) saved.entry_bytes = prng.between(row_bytes, 3 * row_bytes);
  const uint64_t smallest = std::min(saved.entry_bytes, saved.range_bytes);
  if (smallest < SavedLimits().entry_bytes && prng.chance(0.5)) {
    s.large_value_bytes = std::min(smallest + smallest / 4, kLargeValueBytes);
  }
}

/// Small limits make the server stop and resume reading, which a short run would never need.
void draw_front_door(Prng& prng, Settings& s) {
  s.http = prng.chance(0.4) && s.schedule < Schedule::kBrokenClocks;
  if (!s.http) return;
  s.users = prng.chance(0.5);
  if (prng.chance(0.7)) s.pipeline_max = prng.between(1, 4);
  if (prng.chance(0.3)) s.unsent_bytes_max = log_uniform(prng, 64, 16 * limits::kKiB);
  if (prng.chance(0.5)) s.socket_buffer_bytes = log_uniform(prng, 64, 4 * limits::kKiB);
}

/// The explicit groups get few requests, because they would only cost time.
Settings with_history(uint64_t seed, bool merges) {
  Prng prng(seed ^ 0x415701);
  merges = prng.chance(0.5) || merges;
  Settings s = Settings::of(seed, schedule_of_seed(prng.below(1'000), merges), merges);
  s.history = true;
  s.store = s.http = s.users = false;
  s.groups = 2;
  s.operations = std::min<uint64_t>(s.operations, 20);
  s.deletes = 0.2;
  s.weight(Fault::kDuringTransaction) += 2;
  // A hold ends early only if messages are slow.
  if (s.schedule == Schedule::kSwarm) s.weight(Fault::kSlowNetwork) += 3;
  // The history in memory is dropped in blocks, which small values would not fill.
  if (s.range_bytes_max == 0 && prng.chance(0.5))
    s.value_bytes = std::max<uint64_t>(s.value_bytes, 300);
  draw_saved_limits(prng, s);
  return s;
}

/// The times are the defaults of the server, because those of the client are fixed.
Settings with_weak_nodes(uint64_t seed) {
  Prng prng(seed ^ 0x3ea4);
  Settings s;
  s.seed = seed;
  s.schedule = Schedule::kWeak;
  draw_cluster(prng, s);
  s.nodes = prng.chance(0.6) ? 3 : prng.between(4, 5);
  s.groups = 2;
  s.workers_max = 2;
  s.heartbeat_ns = 100 * env::kMillisecond;
  s.log_entries = prng.between(10, 30);
  s.worker_buffer_bytes = host::kWorkerBufferBytesMin;
  s.labels = prng.chance(0.5);
  s.compares = true;
  s.compare_elections = 6;
  s.http = true;
  s.store = prng.chance(0.5);
  return s;
}

}  // namespace

std::string_view fault_name(Fault fault) { return kFaultNames[static_cast<size_t>(fault)]; }

std::string_view schedule_name(Schedule schedule) {
  return kScheduleNames[static_cast<size_t>(schedule)];
}

std::optional<Schedule> schedule_by_name(std::string_view name) {
  for (size_t i = 0; i < kSchedules; ++i) {
    if (kScheduleNames[i] == name) return static_cast<Schedule>(i);
  }
  return std::nullopt;
}

Schedule schedule_of_seed(uint64_t seed, bool merges) {
  constexpr auto kFirstOfMerges = static_cast<uint64_t>(Schedule::kMergePages);
  constexpr auto kAboutMerges = static_cast<uint64_t>(Schedule::kBrokenClocks) - kFirstOfMerges;
  if (merges && seed % 2 == 1)
    return static_cast<Schedule>(kFirstOfMerges + seed / 2 % kAboutMerges);
  if (merges) seed /= 2;
  if (seed % 2 == 0) return Schedule::kSwarm;
  return static_cast<Schedule>(1 + (seed / 2) % (kFirstOfMerges - 1));
}

Settings Settings::of(uint64_t seed, Schedule schedule, bool merges) {
  if (schedule == Schedule::kHistory) return with_history(seed, merges);
  if (schedule == Schedule::kWeak) return with_weak_nodes(seed);
  Prng prng(seed * 0x9e3779b97f4a7c15ULL + static_cast<uint64_t>(schedule));
  Settings s;
  s.seed = seed;
  s.schedule = schedule;
  s.merges = merges || is_about_merges(schedule);
  draw_cluster(prng, s);
  draw_clients(prng, s);
  draw_ranges(prng, s);
  draw_faults(prng, s);
  s.conditions = prng.chance(0.7) ? 0.5 : 0;
  bias(prng, s);
  divide(prng, s);
  draw_upkeep(prng, s);
  if (!prng.chance(kLargeRuns)) make_small(prng, s);
  s.store = prng.chance(0.3) && schedule != Schedule::kBrokenClocks;
  s.nodes = std::max<uint64_t>(s.nodes, 4);  // Replicas can only move if there is a spare node.
  if (schedule == Schedule::kSwarm && s.labels && prng.chance(0.5))
    s.weight(Fault::kZoneOutage) = 1;
  if (schedule == Schedule::kZones) bias_to_zones(prng, s);
  draw_large_values(prng, s);
  s.sharing = prng.chance(0.5) && schedule < Schedule::kBrokenClocks;
  s.upgrades = s.sharing && prng.chance(0.25);
  s.appends = s.sharing && !s.upgrades && s.seed % 2 == 0;
  draw_front_door(prng, s);
  if (schedule == Schedule::kSwarm && prng.chance(0.4)) s.weight(Fault::kWeakNode) = 4;
  return s;
}

}  // namespace multiraft::sim

#include "chaos.h"

#include <algorithm>
#include <numeric>

#include "base/coverage.h"
#include "base/range_groups.h"
#include "kv/pins/pin_command.h"
#include "kv/txn/step.h"
#include "log/format.h"
#include "placement_rules.h"
#include "random_time.h"

namespace multiraft::sim {
namespace {

std::string host(uint64_t id) { return SimNode::host_name(NodeId(id)); }

/// Counts each fault. The program prints the numbers at the end.
void count(Fault fault) {
  static const auto marks = [] {
    std::vector<std::unique_ptr<CoverageMark>> all;
    for (size_t i = 0; i < kFaults; ++i) {
      static std::vector<std::string> names(kFaults);
      names[i] = "fault: " + std::string(fault_name(static_cast<Fault>(i)));
      all.push_back(std::make_unique<CoverageMark>(names[i].c_str()));
    }
    return all;
  }();
  marks[static_cast<size_t>(fault)]->hit();
}

}  // namespace

Chaos::Chaos(Machines& machines, Operators& operators, WriteProbe& probe, Wiretap& wiretap,
             ZoneDrill& zones, const Settings& settings)
    : machines_(machines),
      operators_(operators),
      probe_(probe),
      wiretap_(wiretap),
      zones_(zones),
      settings_(settings),
      ranges_(machines, operators, settings),
      range_schedules_(machines, operators, ranges_, settings),
      moves_(machines, operators, ranges_, wiretap, settings),
      merges_(machines, operators, ranges_, wiretap, settings),
      random_(settings.seed ^ 0xc4a05),
      total_weight_(std::accumulate(settings.weights.begin(), settings.weights.end(), 0U)) {}

void Chaos::run() {
  const int64_t length = static_cast<int64_t>(settings_.chaos_elections) * settings_.election_ns();
  const env::MonotonicTime end = machines_.now() + length;
  const int64_t between = length / static_cast<int64_t>(settings_.faults);
  // These rely on all other nodes being well, so nodes only die and leave afterwards.
  const bool moves_later = settings_.schedule == Schedule::kOlderDisk ||
                           settings_.schedule == Schedule::kBadDisk ||
                           settings_.schedule == Schedule::kOneSickNode;
  if (!moves_later && settings_.schedule != Schedule::kZones) moves_.begin();
  merges_.begin();
  while (machines_.now() < end && machines_.violation().empty()) {
    operators_.look();
    if (old_disk_.copy && machines_.now() >= old_disk_.due) put_old_disk();
    steer();
    range_schedules_.steer();
    merges_.steer();
    if (total_weight_ > 0) inject(draw());
    pass(static_cast<int64_t>(random_.below(static_cast<uint64_t>(2 * between))));
  }
  over_ = true;
  merges_.end();
  if (moves_later) {
    moves_.begin();
    pass(length);
  }
  moves_.end();
  wiretap_.at_next_snapshot(nullptr);
}

// -- Random choices.

Fault Chaos::draw() {
  uint64_t at = random_.below(total_weight_);
  for (size_t i = 0; i < kFaults; ++i) {
    if (at < settings_.weights[i]) return static_cast<Fault>(i);
    at -= settings_.weights[i];
  }
  return Fault::kCrash;
}

uint64_t Chaos::any_node() {
  for (;;) {
    const uint64_t id = machines_.ids()[random_.below(machines_.ids().size())];
    if (!machines_.has_old_disk(id)) return id;  // At most one machine has an old disk.
  }
}

GroupId Chaos::any_group() {
  if (settings_.store && random_.chance(0.4)) return kStoreGroup;
  // Prefer the first groups, because clients use them most.
  const size_t among = random_.chance(0.7) ? std::min<size_t>(3, operators_.groups().size())
                                           : operators_.groups().size();
  return operators_.groups()[random_.below(among)];
}

uint64_t Chaos::some_leader(GroupId& group) {
  group = any_group();
  const uint64_t leader = machines_.leader(group);
  return leader != 0 && !machines_.has_old_disk(leader) ? leader : any_node();
}

int64_t Chaos::elections(double most) { return draw_elections(random_, settings_, most); }

// -- Faults.

void Chaos::inject(Fault fault) {
  const uint64_t id = any_node();
  count(fault);
  switch (fault) {
    case Fault::kCrash:
      machines_.crash(id, env::kAllCrashModes[random_.below(6)], elections(5));
      break;
    case Fault::kCrashAtOperation: {
      env::SimFileSystem& disk = machines_.node(id).disk();
      disk.crash_after(disk.operation_count() + random_.below(60));
      break;
    }
    case Fault::kRestart:
      restart(id);
      break;
    case Fault::kPause:
      machines_.freeze(id, elections(random_.chance(0.2) ? 20 : 3));
      break;
    case Fault::kCutNode:
      machines_.cut_off(id, elections(5));
      break;
    case Fault::kCutOneWay:
      machines_.cut(id, any_node(), elections(5));
      break;
    case Fault::kPartition:
      partition();
      break;
    case Fault::kBreakConnections:
      machines_.network().break_connections(host(id), host(any_node()));
      break;
    case Fault::kDropConnections:
      machines_.network().drop_connections(host(id), host(any_node()));
      break;
    case Fault::kSlowNetwork:
      slow_network();
      break;
    case Fault::kSlowDisk:
      slow_down(&Machines::hang_disk, id, 20);
      break;
    case Fault::kHungDisk:
      machines_.hang_disk(id, elections(10));
      break;
    case Fault::kDiskError:
      fail_disk(id);
      break;
    case Fault::kFullDisk:
      machines_.fill_disk(id, random_.below(100'000), elections(8));
      break;
    case Fault::kStalledEngine:
      // Some stalls last longer than any request may take.
      machines_.stall_engine(id, elections(random_.chance(0.5) ? 30 : 4));
      break;
    case Fault::kClockRate:
      change_clock(id);
      break;
    case Fault::kTransfer:
      operators_.transfer(any_group(), id);
      break;
    case Fault::kCreateGroup:
      operators_.create_group();
      break;
    case Fault::kAddMember:
      operators_.add_member(any_group(), id);
      break;
    case Fault::kRemoveMember:
      operators_.remove_member(any_group(), id);
      break;
    case Fault::kLostDisk:
      lose_disk(id, false);
      break;
    case Fault::kOlderDisk:
      lose_disk(id, true);
      break;
    case Fault::kFlippedBit:
      flip_bit(id);
      break;
    case Fault::kSplit:
      ranges_.split_anywhere();
      break;
    case Fault::kNewAddress:
      if (machines_.move(id)) restart(id);
      break;
    case Fault::kSlowEngine:
      slow_down(&Machines::stall_engine, id, 20);
      break;
    case Fault::kFlippedOnWire:
      wiretap_.flip_bit_on_the_wire();
      break;
    case Fault::kFlippedInMemory:
      wiretap_.flip_bit_in_memory();
      break;
    case Fault::kDeleteGroup:
      operators_.delete_group(operators_.groups()[random_.below(operators_.groups().size())]);
      break;
    case Fault::kRemoveNode:
      if (operators_.view()->nodes().size() > 3) operators_.remove_node(id);
      break;
    case Fault::kDrainNode:
      operators_.drain_node(id);
      break;
    case Fault::kMoveReplica:
      operators_.move_replica(ranges_.any_range(), id);
      break;
    case Fault::kDuringSnapshot:
      await_snapshot();
      break;
    case Fault::kDuringTransaction:
      awaits_step_ = true;
      break;
    case Fault::kWeakNode:
      weaken(id);
      break;
    case Fault::kChangeRules:
      operators_.change_rules();
      break;
    case Fault::kZoneOutage:
      zones_.fail_zone(zone_of(id), elections(10));
      break;
    case Fault::kLostDatagrams:
      machines_.network().set_loss(0.1 * static_cast<double>(random_.below(6)));
      break;
  }
}

void Chaos::restart(uint64_t id) { machines_.restart(id, elections(3)); }

/// Full and hanging disks, stalled engines and damage are faults of their own.
void Chaos::weaken(uint64_t id) {
  const uint64_t workers = machines_.node(id).settings().workers;
  switch (random_.below(4)) {
    case 0:
      return machines_.stall_worker(id, static_cast<uint32_t>(random_.below(workers)),
                                    elections(8));
    case 1:
      return machines_.slow_engine(id, settings_.heartbeat_ns + elections(0.5), elections(10));
    case 2:
      machines_.cut_off(id, elections(3));
      return machines_.hold_snapshots(id, elections(15));
    default:
      return machines_.drain_and_restart(id, elections(3), elections(2));
  }
}

void Chaos::partition() {
  const int64_t ns = elections(5);
  std::map<uint64_t, bool> side;
  for (const uint64_t id : machines_.ids()) side[id] = random_.chance(0.5);
  for (const uint64_t a : machines_.ids()) {
    for (const uint64_t b : machines_.ids()) {
      if (side[a] != side[b]) machines_.cut(a, b, ns);
    }
  }
}

void Chaos::slow_network() {
  const int64_t most = elections(0.5);
  machines_.network().set_delay(host(any_node()), host(any_node()), {most / 10, most});
}

/// A disk or an engine stalls several times, each time too briefly to be reported.
void Chaos::slow_down(Stall stall, uint64_t id, uint64_t times) {
  if (times == 0 || over_) return;
  (machines_.*stall)(id, elections(0.3));
  machines_.later(elections(0.5) + settings_.election_ns() / 3,
                  [this, stall, id, times] { slow_down(stall, id, times - 1); });
}

void Chaos::fail_disk(uint64_t id) {
  constexpr env::SimFault kErrors[] = {env::SimFault::kIoError, env::SimFault::kShortWrite,
                                       env::SimFault::kNoSpace};
  machines_.say(id, "has a disk that will fail soon");
  machines_.expect_disk_errors(id);
  machines_.node(id).disk().fail_operation(1 + random_.below(30), kErrors[random_.below(3)]);
}

/// A small snapshot is sent and installed within a millisecond, which random faults hardly ever
/// hit.
void Chaos::await_snapshot() {
  wiretap_.at_next_snapshot([this](const wire::SnapshotHeader& snapshot) {
    machines_.later(static_cast<int64_t>(random_.below(600)) * env::kMicrosecond,
                    [this, from = snapshot.from.node().value, to = snapshot.to.node().value] {
                      if (!over_) disturb_snapshot(from, to);
                    });
  });
}

void Chaos::disturb_snapshot(uint64_t sender, uint64_t receiver) {
  MR_COVERAGE("sim: fault during a snapshot");
  env::SimFileSystem& disk = machines_.node(receiver).disk();
  switch (random_.below(8)) {
    case 0:
      return machines_.network().break_connections(host(sender), host(receiver));
    case 1:
      return machines_.cut(sender, receiver, elections(3));
    case 2:
      return machines_.crash(sender, env::CrashMode::kKeepNone, elections(2));
    case 3:
      return machines_.hang_disk(receiver, elections(2));
    case 4:
      return machines_.fill_disk(receiver, random_.below(10'000), elections(3));
    default:
      return disk.crash_after(disk.operation_count() + random_.below(16));
  }
}

/// A transaction across ranges is as brief as a snapshot, and so is a cut with its pins.
void Chaos::sent(const wire::GroupMessage& message) {
  if (!awaits_step_ || message.group < kFirstRangeGroup) return;
  for (const raft::Entry& entry : message.message.entries) {
    if (entry.type != raft::EntryType::kNormal) continue;
    const uint64_t leader = message.message.from.node().value;
    if (settings_.history && kv::is_pin_command(entry.data.view()) && random_.chance(0.1)) {
      return strike_soon(leader, any_node());
    }
    if (!kv::step_kind(entry.data.view())) continue;
    const std::optional<kv::Step> step = kv::decode_step(entry.data.view());
    if (!step || !step->has_part()) continue;
    // Lock steps come first, and would otherwise get nearly all faults.
    if (step->kind != kv::Step::Kind::kDecide && random_.chance(0.9)) continue;
    return strike_soon(leader, step->coordinator.node.value);
  }
}

void Chaos::strike_soon(uint64_t leader, uint64_t coordinator) {
  awaits_step_ = false;
  machines_.later(static_cast<int64_t>(random_.below(300)) * env::kMicrosecond, [=, this] {
    if (!over_ && old_disk_.machine == 0) disturb_transaction(leader, coordinator);
  });
}

void Chaos::disturb_transaction(uint64_t leader, uint64_t coordinator) {
  MR_COVERAGE("sim: fault during a transaction");
  const uint64_t victim = random_.chance(0.5) ? leader : coordinator;
  switch (random_.below(6)) {
    case 0:
      return machines_.crash(victim, env::CrashMode::kKeepNone, elections(2));
    case 1:
      return machines_.freeze(victim, elections(3));
    case 2:
      return machines_.cut_off(victim, elections(3));
    default:
      return machines_.network().break_connections(host(leader), host(coordinator));
  }
}

/// Leases tolerate clock rates that differ by up to 6 %. Everything else tolerates any rate.
void Chaos::change_clock(uint64_t id) {
  const uint64_t permille =
      settings_.leases ? random_.between(972, 1028) : random_.between(500, 2'000);
  machines_.set_clock_rate(id, static_cast<int64_t>(permille));
}

void Chaos::lose_disk(uint64_t id, bool old_copy) {
  if (!operators_.can_lose_disk(id) || !machines_.damage(id)) return;
  if (old_copy) {
    old_disk_ = {id, machines_.node(id).copy_disk(), machines_.now() + elections(5)};
    return;
  }
  MR_COVERAGE("sim: lost disk");
  machines_.crash(id, env::CrashMode::kKeepAll, elections(2));
  machines_.wipe(id);
}

/// The other nodes notice an older disk only if enough of them are running and remember
/// (docs/adr/0010-state-rollback.md). So no other fault happens until the node has given it up.
void Chaos::put_old_disk() {
  const uint64_t id = old_disk_.machine;
  const int64_t limit_ns = 100 * settings_.election_ns();
  machines_.heal();
  std::string missing;
  // Without a write since it was made, the copy would not be older in any way that matters.
  if (probe_.write_everywhere(limit_ns, missing) && operators_.await_settled(limit_ns, missing)) {
    MR_COVERAGE("sim: older copy of a disk");
    machines_.crash(id, env::CrashMode::kKeepAll, elections(2));
    machines_.replace_disk(id, std::move(old_disk_.copy));
    if (!machines_.wait([&] { return !machines_.has_old_disk(id); }, limit_ns)) {
      machines_.violate("STUCK: node " + std::to_string(id) + " does not give up its older disk");
    }
  }
  old_disk_ = {};
}

void Chaos::flip_bit(uint64_t id) {
  if (!operators_.can_lose_disk(id) || !machines_.damage(id)) return;
  env::SimFileSystem& disk = machines_.node(id).disk();
  std::string folder =
      "state/log/" + std::to_string(random_.below(machines_.node(id).settings().workers));
  if (!disk.list(folder)) folder = "state/log/0";
  const auto names = disk.list(folder);
  if (!names || names->empty()) return;
  // A damaged header in any file stops the node before it reads a batch.
  const size_t first = random_.below(4) == 0 ? 0 : log::kBlockBytes;
  // Many files are spare segments, and most bytes are padding, in which damage has no effect.
  for (const std::string& name : *names) {
    const std::string path = folder + "/" + name;
    const Result<std::string> bytes = disk.read_file(path);
    std::vector<uint64_t> used;
    for (size_t at = first; bytes && at < std::min<size_t>(bytes->size(), 20'000); ++at) {
      if ((*bytes)[at] != 0) used.push_back(at);
    }
    if (used.empty()) continue;
    MR_COVERAGE("sim: flipped bit");
    const uint64_t at = used[random_.below(used.size())];
    machines_.say(id, "has a wrong bit in " + path + " at " + std::to_string(at));
    (void)disk.flip_bit(path, at, static_cast<unsigned>(random_.below(8)));
  }
  // The damage is found at the next start, or when the entry is read.
  if (random_.below(2) == 0) machines_.crash(id, env::CrashMode::kKeepAll, elections(1));
}

}  // namespace multiraft::sim

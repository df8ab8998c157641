#include "range_schedules.h"

#include <algorithm>
#include <vector>

#include "base/coverage.h"
#include "kv/command.h"
#include "random_time.h"
#include "upkeep/split_policy.h"

namespace multiraft::sim {

RangeSchedules::RangeSchedules(Machines& machines, Operators& operators, RangeOrders& orders,
                               const Settings& settings)
    : machines_(machines),
      operators_(operators),
      orders_(orders),
      settings_(settings),
      random_(settings.seed ^ 0x7a96e5) {}

void RangeSchedules::steer() {
  switch (settings_.schedule) {
    case Schedule::kSplitCrash:
      return crash_around_split();
    case Schedule::kBirthCrash:
      return crash_at_birth();
    case Schedule::kEarlyVotes:
      return split_without_a_member();
    case Schedule::kBehindSplits:
      return fall_behind();
    case Schedule::kOffspringRemoved:
      return remove_offspring();
    case Schedule::kOffspringReplaced:
      return replace_offspring();
    case Schedule::kParentMoves:
      return move_parent();
    case Schedule::kSplitSnapshots:
      return mix_snapshots();
    case Schedule::kSplitAndMembers:
      return change_members();
    case Schedule::kAbandonedReservation:
      return abandon_reservation();
    case Schedule::kPausedParent:
      return pause_parent();
    case Schedule::kEntityTags:
    case Schedule::kRepeatedWrites:
      return move_keys();
    case Schedule::kPages:
      return divide_everything();
    case Schedule::kFullRange:
      return overfill();
    default:
      return;
  }
}

// -- Choices.

/// Clients' keys begin with "k": each of these borders is behind the one before, and leaves all
/// keys in the upper part.
std::string RangeSchedules::next_border() {
  if (borders_ >= 10) return any_border();
  return std::string(1, static_cast<char>('a' + borders_++));
}

std::string RangeSchedules::any_border() {
  return "k" + std::to_string(random_.below(settings_.range_keys)) +
         (random_.chance(0.3) ? "m" : "");
}

int64_t RangeSchedules::elections(double most) { return draw_elections(random_, settings_, most); }

// -- Power.

/// Crashes one node, or all of them, each at a different operation.
void RangeSchedules::crash_around_split() {
  const std::string key = any_border();
  const uint64_t only = random_.chance(0.5) ? orders_.leader_of(key) : 0;
  orders_.split(key);
  pass(elections(0.1));
  for (const uint64_t id : machines_.ids()) {
    env::SimFileSystem& disk = machines_.node(id).disk();
    if (only == 0 || id == only) disk.crash_after(disk.operation_count() + random_.below(40));
  }
  MR_COVERAGE("sim: power lost around a split");
  pass(elections(4));
}

void RangeSchedules::crash_at_birth() {
  const std::string key = any_border();
  const uint64_t only = random_.chance(0.5) ? orders_.follower_of(orders_.range_of(key)) : 0;
  for (const uint64_t id : machines_.ids()) {
    if (only == 0 || id == only) machines_.crash_at_birth(id, random_.below(6));
  }
  orders_.split(key);
  pass(elections(4));
}

// -- Members that are late.

/// Its engine takes nothing, so that it does not apply the splits; meanwhile their offspring elect.
void RangeSchedules::split_without_a_member() {
  const uint64_t late = orders_.follower_of(orders_.range_of("k"));
  if (late != 0) {
    machines_.stall_engine(late, elections(4));
    MR_COVERAGE("sim: offspring elect while a member has not applied the split");
  }
  for (int i = 0; i < 3; ++i) {
    orders_.split(random_.chance(0.5) ? next_border() : any_border());
    if (!pass(elections(1))) return;
  }
  pass(elections(3));
}

void RangeSchedules::fall_behind() {
  const uint64_t late = orders_.follower_of(orders_.range_of("k"));
  if (late == 0) {
    pass(elections(2));
    return;
  }
  const int64_t away = 4 * settings_.election_ns() + elections(6);
  if (random_.chance(0.5)) {
    machines_.crash(late, env::kAllCrashModes[random_.below(6)], away);
  } else {
    machines_.cut_off(late, away);
  }
  for (int i = 0; i < 10; ++i) {
    orders_.split(next_border());
    if (!pass(away / 12)) return;
  }
  MR_COVERAGE("sim: member misses many splits");
  pass(elections(5));
}

void RangeSchedules::mix_snapshots() {
  const uint64_t late = orders_.follower_of(orders_.range_of("k"));
  if (late == 0) {
    pass(elections(2));
    return;
  }
  machines_.cut_off(late, 2 * settings_.election_ns() + elections(4));
  orders_.split(next_border());
  if (!pass(elections(4))) return;
  // While snapshots of both arrive.
  for (int i = 0; i < 3; ++i) {
    env::SimFileSystem& disk = machines_.node(late).disk();
    if (random_.chance(0.6)) disk.crash_after(disk.operation_count() + random_.below(60));
    if (!pass(elections(2))) return;
  }
}

// -- Members that change.

void RangeSchedules::remove_offspring() {
  const std::string key = next_border();
  if (!orders_.split_and_wait(key, 5 * settings_.election_ns())) return;
  const GroupId offspring = orders_.range_of(key);
  const uint64_t id = orders_.follower_of(offspring);
  if (id == 0) return;
  operators_.remove_member(offspring, id);
  if (!pass(elections(3))) return;
  machines_.crash(id, env::CrashMode::kKeepNone, elections(1));
  MR_COVERAGE("sim: power lost after the offspring was removed");
  pass(elections(3));
}

void RangeSchedules::replace_offspring() {
  const std::string key = next_border();
  const uint64_t id = orders_.follower_of(orders_.range_of(key));
  if (id == 0) return;
  machines_.stall_engine(id, 3 * settings_.election_ns() + elections(3));
  if (!orders_.split_and_wait(key, 4 * settings_.election_ns())) return;
  const GroupId offspring = orders_.range_of(key);
  operators_.remove_member(offspring, id);
  if (!pass(elections(2))) return;
  operators_.add_member(offspring, id);
  MR_COVERAGE("sim: offspring replaced before its node applies the split");
  pass(elections(5));
}

void RangeSchedules::move_parent() {
  const std::string key = next_border();
  const GroupId parent = orders_.range_of(key);
  const uint64_t id = orders_.follower_of(parent);
  orders_.split(key);
  if (id == 0 || !pass(elections(0.5))) return;
  operators_.remove_member(parent, id);
  if (!pass(elections(2))) return;
  machines_.crash(id, env::kAllCrashModes[random_.below(6)], elections(1));
  MR_COVERAGE("sim: parent leaves a node right after the split");
  pass(elections(3));
}

void RangeSchedules::change_members() {
  const std::string key = any_border();
  const GroupId range = orders_.range_of(key);
  const uint64_t leader = machines_.leader(range);
  const uint64_t id = machines_.ids()[random_.below(machines_.ids().size())];
  const auto change = [&] {
    random_.chance(0.5) ? operators_.remove_member(range, id) : operators_.add_member(range, id);
  };
  if (random_.chance(0.5)) change();
  if (!pass(elections(0.3))) return;
  orders_.split(key);
  if (random_.chance(0.5)) pass(elections(0.05));
  change();
  if (!pass(elections(0.3))) return;
  if (random_.chance(0.5)) {
    operators_.transfer(range, id);
  } else if (leader != 0) {
    machines_.crash(leader, env::CrashMode::kKeepAll, elections(2));
  }
  MR_COVERAGE("sim: split and members change back to back");
  pass(elections(4));
}

// -- Leaders that go.

void RangeSchedules::abandon_reservation() {
  const std::string key = any_border();
  const uint64_t leader = orders_.leader_of(key);
  orders_.split(key);
  pass(elections(0.1));
  if (leader != 0) {
    if (random_.chance(0.5)) {
      machines_.crash(leader, env::CrashMode::kKeepAll, settings_.election_ns() + elections(2));
    } else {
      machines_.cut_off(leader, settings_.election_ns() + elections(2));
    }
    MR_COVERAGE("sim: leader lost while it divides its range");
  }
  for (int i = 0; i < 3; ++i) {
    if (!pass(elections(2))) return;
    orders_.split(any_border());
  }
}

void RangeSchedules::pause_parent() {
  const std::string key = any_border();
  const uint64_t leader = orders_.leader_of(key);
  orders_.split(key);
  pass(elections(0.1));
  if (leader != 0) {
    const int64_t ns = settings_.election_ns() + elections(3);
    machines_.freeze(leader, ns);
    if (random_.chance(0.6)) machines_.cut_off(leader, ns + elections(1));
    MR_COVERAGE("sim: leader of a range stands still at a split");
  }
  pass(elections(5));
}

// -- Keys that move.

void RangeSchedules::move_keys() {
  orders_.split(next_border());
  pass(elections(3));
}

void RangeSchedules::divide_everything() {
  for (uint64_t i = 0; i < settings_.range_keys; ++i) {
    orders_.split("k" + std::to_string(i));
    if (!pass(elections(1))) return;
  }
  pass(elections(3));
}

// -- Ranges that cannot be split.

/// A split needs group 0. So a majority of its voters is cut off, but none of the range, which then
/// gets two values that are far above its limit.
void RangeSchedules::overfill() {
  const std::string key = any_border();
  const auto view = operators_.view();
  const registry::GroupRecord* const range = view->group(orders_.range_of(key));
  const uint64_t leader = orders_.leader_of(key);
  if (!range || leader == 0 || !machines_.node(leader).serves()) return;
  std::vector<NodeId> voters;
  for (const registry::MemberRecord& member : view->group(registry::kRegistryGroup)->members) {
    if (member.voter && member.replica.node().value != leader) {
      voters.push_back(member.replica.node());
    }
  }
  std::stable_partition(voters.begin(), voters.end(),
                        [&](NodeId id) { return !range->member_on(id); });
  const auto all = std::ranges::count_if(view->group(registry::kRegistryGroup)->members,
                                         &registry::MemberRecord::voter);
  voters.resize(std::min(voters.size(), static_cast<size_t>(all + 1) / 2));
  const int64_t ns = upkeep::SplitPolicy::kGraceNs + 10 * settings_.election_ns();
  for (const NodeId id : voters) machines_.cut_off(id.value, ns);
  host::NodeHost& host = machines_.node(leader).host();
  for (const char* const suffix : {"!a", "!b"}) {
    std::string value = "filler " + std::to_string(++fillers_);
    value.resize(upkeep::SplitPolicy::kFullFactor * settings_.range_bytes_max, '.');
    host.write(range->id, kv::encode_put(key + suffix, value), host.executor(0),
               [](const host::WriteResult&) {});
  }
  pass(ns);
}

}  // namespace multiraft::sim

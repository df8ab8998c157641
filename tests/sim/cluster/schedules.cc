// The biased schedules. Each function is one round, which is repeated until the time is over.

#include <algorithm>

#include "base/coverage.h"
#include "chaos.h"

namespace multiraft::sim {

void Chaos::steer() {
  switch (settings_.schedule) {
    case Schedule::kQuickRestarts:
      return restart_in_time();
    case Schedule::kCrashLoop:
      return crash_again_and_again();
    case Schedule::kReadPause:
      return pause_leader();
    case Schedule::kFigure8:
      return figure8();
    case Schedule::kAba:
      return write_slowly();
    case Schedule::kReconfiguration:
      return change_members_twice();
    case Schedule::kShrinking:
      return shrink();
    case Schedule::kSwizzle:
      return swizzle();
    case Schedule::kOneSickNode:
      return fail_one_node();
    case Schedule::kMoves:
      return moves_.disturb_a_move();
    case Schedule::kBrokenClocks:
      return outrun_lease();
    case Schedule::kZones:
      ranges_.split_anywhere();
      return zones_.play_round();
    default:
      return;  // The others only choose their faults, or belong to RangeSchedules.
  }
}

/// A leader that reaches nobody holds a write that a follower forwarded. The follower restarts
/// while the leader still means to answer (finding: request ids that repeat).
void Chaos::restart_in_time() {
  GroupId group;
  const uint64_t leader = some_leader(group);
  const uint64_t follower = any_node();
  if (leader == follower) return;
  for (const uint64_t other : machines_.ids()) {
    if (other != leader && other != follower) machines_.freeze(other, elections(2));
  }
  machines_.cut(leader, follower, elections(1));
  if (!pass(elections(0.5))) return;
  machines_.crash(follower, env::kAllCrashModes[random_.below(2)], elections(0.3));
  MR_COVERAGE("sim: follower restarts within the time of a request");
  pass(elections(4));
}

/// One busy node crashes again and again, often with a disk that hangs, while the network between
/// the others is slow. Answers to one process are still under way when the next one asks.
void Chaos::crash_again_and_again() {
  const uint64_t id = any_node();
  const int64_t most = elections(0.5);
  for (const uint64_t a : machines_.ids()) {
    for (const uint64_t b : machines_.ids()) {
      if (a == id || b == id) continue;
      machines_.network().set_delay(SimNode::host_name(NodeId(a)), SimNode::host_name(NodeId(b)),
                                    {most / 2, most});
    }
  }
  machines_.set_favourite(id);
  for (uint64_t crashes = random_.between(5, 25); crashes > 0; --crashes) {
    const int64_t down = elections(0.05);
    machines_.crash(id, env::kAllCrashModes[random_.below(2)], down);
    if (!pass(down)) return;
    const int64_t up = elections(0.3);
    if (random_.chance(0.7)) machines_.hang_disk(id, up + elections(1));
    if (!pass(up)) return;
  }
  machines_.set_favourite(0);
  machines_.network().set_delay({});
  MR_COVERAGE("sim: crash loop");
}

/// A leader pauses or is cut off while the others elect another one. What they sent to it arrives
/// late, or never.
void Chaos::pause_leader() {
  GroupId group;
  const uint64_t leader = some_leader(group);
  machines_.set_favourite(leader);  // Clients stay with it when others have replaced it.
  if (random_.chance(0.3)) delay_answers_to(leader);
  if (random_.chance(0.5)) {
    const int64_t ns = settings_.election_ns() + elections(3);
    machines_.freeze(leader, ns);
    if (random_.chance(0.7)) machines_.cut_off(leader, ns + elections(1));
  } else if (random_.chance(0.5)) {
    machines_.cut_off(leader, settings_.election_ns() + elections(3));
  } else {
    // Only one member hears the leader, and it has just promised to stay with it when it restarts.
    // The others would vote for anybody.
    const uint64_t member = any_node();
    for (const uint64_t other : machines_.ids()) {
      if (other == member) continue;
      machines_.cut(leader, other, 5 * settings_.election_ns());
      machines_.cut(other, leader, 5 * settings_.election_ns());
    }
    if (member == leader || !pass(settings_.election_ns() + elections(0.5))) return;
    machines_.cut(leader, member, 3 * settings_.election_ns());
    machines_.crash(member, env::CrashMode::kKeepAll, elections(0.1));
    MR_COVERAGE("sim: member restarts within its promise");
  }
  MR_COVERAGE("sim: leader stands still or is cut off");
  pass(elections(5));
}

/// Answers to heartbeats stay behind on old connections, and arrive after those of later rounds.
void Chaos::delay_answers_to(uint64_t leader) {
  env::SimNetwork& network = machines_.network();
  const std::string to = SimNode::host_name(NodeId(leader));
  const int64_t most = elections(3);
  for (const uint64_t id : machines_.ids()) {
    network.set_delay(SimNode::host_name(NodeId(id)), to, {most / 2, most});
  }
  pass(elections(0.4));
  network.set_delay({});
  for (const uint64_t id : machines_.ids()) {
    if (id != leader) network.drop_connections(SimNode::host_name(NodeId(id)), to);
  }
  MR_COVERAGE("sim: answers to heartbeats arrive late and out of order");
  pass(elections(0.3));
}

/// One node applies nothing while the members of a group change twice. Then a partition invites it
/// to campaign with the configuration from before.
void Chaos::change_members_twice() {
  if (random_.chance(0.5)) return;  // Leaves time for the random changes of this schedule.
  const GroupId group = any_group();
  machines_.stall_engine(any_node(), 4 * settings_.election_ns() + elections(2));
  for (int changes = 0; changes < 2; ++changes) {
    const uint64_t id = any_node();
    const auto registry = operators_.view();
    const registry::GroupRecord* const record = registry->group(group);
    const bool is_member = record != nullptr && record->member_on(NodeId(id));
    is_member ? operators_.remove_member(group, id) : operators_.add_member(group, id);
    if (!pass(elections(1))) return;
  }
  partition();
  MR_COVERAGE("sim: partition while a node has not applied two changes");
  pass(elections(3));
}

/// Figure 8 of the Raft paper: a leader replicates to one member, is lost, and returns later.
void Chaos::figure8() {
  GroupId group;
  const uint64_t leader = some_leader(group);
  const uint64_t confidant = any_node();
  if (leader == confidant) return;
  for (const uint64_t other : machines_.ids()) {
    if (other != confidant) machines_.cut(leader, other, elections(2));
  }
  if (!pass(elections(1))) return;
  const int64_t away = settings_.election_ns() + elections(2);
  machines_.crash(leader, env::CrashMode::kKeepAll, away);
  if (random_.chance(0.5)) machines_.cut_off(confidant, away / 2);
  MR_COVERAGE("sim: figure 8");
  pass(away + elections(1));
  GroupId same;
  machines_.crash(some_leader(same), env::CrashMode::kKeepNone, elections(1));
  pass(elections(3));
}

/// A node still has log writes pending while leaders change several times.
void Chaos::write_slowly() {
  machines_.hang_disk(any_node(), elections(4));
  for (int changes = 0; changes < 2; ++changes) {
    const GroupId group = any_group();
    operators_.transfer(group, any_node());
    if (!pass(elections(1))) return;
    GroupId other;
    const uint64_t leader = some_leader(other);
    if (random_.chance(0.5)) machines_.cut_off(leader, settings_.election_ns() + elections(1));
    if (!pass(elections(1))) return;
  }
  MR_COVERAGE("sim: slow writer over changes of leaders");
}

/// One node after the other leaves all of its groups, and so the cluster. Later they return.
void Chaos::shrink() {
  std::vector<uint64_t> members;
  std::vector<uint64_t> gone;
  for (const uint64_t id : machines_.ids()) {
    (machines_.left(id) ? gone : members).push_back(id);
  }
  if (random_.chance(0.5)) {
    std::string missing;
    if (!operators_.await_settled(3 * settings_.election_ns(), missing)) return;
    // The machine dies at any moment of its removal: microseconds after the request, or much later.
    const uint64_t id = members[random_.below(members.size())];
    const int64_t ns = elections(1);
    operators_.give_up_machine(id, ns >> random_.below(16));
  } else if (members.size() > 1 && random_.chance(0.8)) {
    const uint64_t id = members[random_.below(members.size())];
    random_.chance(0.5) ? operators_.remove_from_all_groups(id) : operators_.remove_node(id);
    MR_COVERAGE("sim: node removed from all its groups");
  } else if (!gone.empty()) {
    operators_.add_member(GroupId(1), gone.front());
  }
  pass(elections(4));
}

/// Cuts nodes off one after the other, and reconnects them in another order.
void Chaos::swizzle() {
  for (const uint64_t id : machines_.ids()) {
    if (random_.chance(0.6)) machines_.cut_off(id, elections(6));
    if (!pass(elections(0.5))) return;
  }
  MR_COVERAGE("sim: swizzle");
  pass(elections(3));
}

/// While one node of a healthy cluster fails in some way, the groups must go on without it
/// (invariant 23, traps 37 and 46 to 48).
void Chaos::fail_one_node() {
  std::string missing;
  if (!operators_.await_settled(30 * settings_.election_ns(), missing)) return;
  // A write that was forwarded to the node ends after five election timeouts, and is repeated.
  const int64_t limit_ns = 24 * settings_.election_ns();
  GroupId group;
  const uint64_t id = some_leader(group);
  const uint64_t fault = random_.below(5);
  if (fault == 0) machines_.hang_disk(id, limit_ns);
  if (fault == 1) machines_.stall_engine(id, limit_ns);
  if (fault == 2) machines_.freeze(id, limit_ns);
  if (fault == 3) machines_.cut_off(id, limit_ns);
  if (fault == 4) machines_.crash(id, env::CrashMode::kKeepNone, limit_ns);
  const env::MonotonicTime end = machines_.now() + limit_ns;
  // An idle worker notices no stalled disk or engine, so only the writes below check those.
  if (fault > 1 && random_.chance(0.5) &&
      !machines_.wait([&] { return !leads_a_group(id); }, limit_ns / 2)) {
    return machines_.violate("INVARIANT 23: nobody takes over from node " + std::to_string(id));
  }
  if (!probe_.write_everywhere(end - machines_.now(), missing, id)) {
    return machines_.violate("INVARIANT 23: no write succeeds without node " + std::to_string(id) +
                             " in " + missing);
  }
  MR_COVERAGE("sim: all groups go on without one node");
  pass(std::max<int64_t>(0, end - machines_.now()));
}

/// True if the node is the last known leader of a group that could do without it.
bool Chaos::leads_a_group(uint64_t id) {
  const auto registry = operators_.view();
  return std::ranges::any_of(registry->groups(), [&](const registry::GroupRecord* group) {
    return group->members.size() >= 3 && machines_.leader(group->id) == id;
  });
}

/// The clock of a leader runs at a quarter of the speed of all others, so that it still trusts its
/// lease when they have elected another leader.
void Chaos::outrun_lease() {
  GroupId group;
  const uint64_t leader = some_leader(group);
  for (const uint64_t id : machines_.ids())
    machines_.set_clock_rate(id, id == leader ? 500 : 2'000);
  machines_.set_favourite(leader);
  machines_.cut_off(leader, 3 * settings_.election_ns());
  pass(elections(5));
}

}  // namespace multiraft::sim

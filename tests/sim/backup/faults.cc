#include "faults.h"

#include <algorithm>
#include <array>
#include <iterator>

#include "applications.h"
#include "backup/archive.h"
#include "base/range_groups.h"
#include "restores.h"
#include "rollbacks.h"

namespace multiraft::backup_sim {

namespace {

constexpr int kVerifyAttemptsMax = 40;

}  // namespace

void Faults::run_lane(const std::vector<Fault>& lane) {
  while (scene_.pause(scene_.random_units(0, 6)) && scene_.now_ns() < scene_.settings.faults_ns) {
    inject(lane[scene_.random.below(lane.size())]);
  }
}

int64_t Faults::choose_duration() {
  // Only a long fault shows whether it is harmless.
  if (scene_.settings.schedule.lanes.size() == 1 && scene_.random.chance(0.5))
    return scene_.random_units(8, 12);
  return scene_.random.chance(0.4) ? random_ns(scene_.random, kSecond, 40 * kSecond)
                                   : scene_.random_units(1, 14);
}

Faults::Effect Faults::effect_on_one_agent() const {
  return agents_.size() > 1 ? Effect::kHarmless : Effect::kMayStopBackup;
}

/// The effects of the fault before it must be over, too.
bool Faults::is_only_fault() const {
  return scene_.settings.schedule.lanes.size() == 1 && judge_.health_problem().empty();
}

void Faults::endure(const std::string& fault, Effect effect, int64_t duration_ns) {
  const bool is_alone = is_only_fault() && duration_ns > 8 * scene_.settings.unit_ns;
  scene_.note("FAULT " + fault + " for " + elapsed_text(duration_ns));
  if (scene_.pause(duration_ns) && effect == Effect::kHarmless && is_alone) {
    judge_.expect_recent("the only fault is that " + fault);
  }
  scene_.note("REPAIRED " + fault);
}

template <class T>
void Faults::endure_with(T& setting, T faulty, T normal, const std::string& fault, Effect effect) {
  setting = faulty;
  endure(fault, effect, choose_duration());
  setting = normal;
}

void Faults::inject(Fault fault) {
  AgentService& agent = agents_[scene_.random.below(agents_.size())];
  if (fault <= Fault::kWriteOnce) return inject_in_storage(fault, agent);
  if (fault <= Fault::kFileCorruptUnverified) return damage_file(fault);
  if (fault == Fault::kUnmounted) return unmount();
  if (fault <= Fault::kAllClocks) return shift_clocks(fault, agent);
  if (fault <= Fault::kShortKeep) return inject_in_agents(fault, agent);
  if (fault <= Fault::kFeedLost) return inject_in_cluster(fault, agent);
  operate(fault);
}

void Faults::operate(Fault fault) {
  switch (fault) {
    case Fault::kRestore:
      return run_slow_restore(scene_, judge_);
    case Fault::kExpire:
      return run_expire(scene_, judge_);
    case Fault::kWrongKey:
      return use_wrong_key(scene_);
    case Fault::kWrongBackup:
      return use_wrong_backup(scene_);
    case Fault::kGap:
      return use_time_in_gap();
    case Fault::kCopy:
      return histories_.run_copy();
    case Fault::kRewind:
      return histories_.rewind();
    default:
      return roll_back(fault);
  }
}

void Faults::roll_back(Fault fault) {
  const std::optional<uint64_t> point_ms = judge_.choose_kept_time(/*oldest=*/false);
  if (!point_ms) return;
  const bool is_exact = scene_.random.chance(0.5);
  const uint64_t at_ms =
      is_exact ? *point_ms : scene_.random.between(*point_ms, judge_.claimed_ms());
  Rollback rollback(scene_, judge_, at_ms);
  if (fault == Fault::kInterruptedRollback) {
    rollback.run_interrupted();
    last_pause_ms_ = scene_.cluster().clock.now_ms() + 60'000;
    return;
  }
  const bool is_running = std::ranges::all_of(
      agents_, [](const AgentService& each) { return each.has_run_for(kMinute); });
  rollback.run(is_only_fault() && is_running && (is_exact || *point_ms > last_pause_ms_));
}

void Faults::use_time_in_gap() {
  if (!judge_.health_problem().empty()) return;
  const ClusterClock& clock = scene_.cluster().clock;
  const uint64_t from_ms = clock.now_ms();
  const int64_t duration_ns = scene_.random_units(0.3, 4);
  uint64_t at_ms = 0;
  {
    const Applications busy(scene_, scene_.production, Applications::Pace::kBusy);
    for (AgentService& each : agents_) each.kill(duration_ns);
    endure("all agents are killed", Effect::kMayStopBackup, duration_ns);
    at_ms = scene_.random.between(from_ms, clock.now_ms());
  }
  if (!scene_.pause(scene_.random_units(0, 2))) return;
  if (scene_.random.chance(0.3)) {
    try_restore(scene_, judge_, at_ms);
  } else {
    Rollback(scene_, judge_, at_ms).run(/*must_succeed=*/false);
  }
  last_pause_ms_ = clock.now_ms() + 60'000;
}

void Faults::inject_in_storage(Fault fault, AgentService& agent) {
  Location& location = scene_.location();
  switch (fault) {
    case Fault::kStorageDown:
      return endure_with(location.failure_chance, 1.0, 0.0, "the storage is down",
                         Effect::kMayStopBackup);
    case Fault::kStorageCutOff:
      return endure_with(agent.machine.reaches_storage, false, true,
                         agent.name() + " cannot reach the storage", effect_on_one_agent());
    case Fault::kStorageFlaky:
      return endure_with(location.failure_chance, scene_.random.chance(0.5) ? 0.02 : 0.2, 0.0,
                         "calls of the storage fail", Effect::kMayStopBackup);
    case Fault::kStorageFull:
      return endure_with(location.capacity_bytes,
                         location.used_bytes() + scene_.random.below(2'000), UINT64_MAX,
                         "the storage is full", Effect::kMayStopBackup);
    case Fault::kNoRoomForBase:
      return endure_with(location.has_room_for_ranges, false, true, "a base does not fit",
                         Effect::kHarmless);
    case Fault::kSlowBase:
      return endure_with(location.range_upload_ns, scene_.random_units(1, 15), int64_t{0},
                         "bases are slow", Effect::kHarmless);
    default:
      return endure_with(location.forbids_deletion, true, false, "the storage forbids deletion",
                         Effect::kHarmless);
  }
}

void Faults::damage_file(Fault fault) {
  auto& files = scene_.location().files;
  // Without an intact segment, a location that loses its identity is rightly taken for another one.
  const auto is_intact_start = [](const auto& each) {
    return each.first.ends_with(agent::kStartFile) && !each.second.is_corrupt;
  };
  if (std::ranges::none_of(files, is_intact_start)) return;
  const auto file =
      std::next(files.begin(), static_cast<std::ptrdiff_t>(scene_.random.below(files.size())));
  const bool corrupts = fault == Fault::kFileCorrupt || fault == Fault::kFileCorruptUnverified;
  scene_.note("FAULT " + file->first + (corrupts ? " is corrupt" : " is lost"));
  const auto is_change_file = [](const auto& each) {
    return each.first.starts_with(agent::kChangesDirectory) && each.first.ends_with('Z');
  };
  const bool is_last_point =
      is_change_file(*file) && std::none_of(std::next(file), files.end(), is_change_file);
  const bool is_manifest_of_set =
      file->first.starts_with(agent::kGroupsDirectory) && file->first.ends_with(backup::kListName);
  if (!corrupts) {
    files.erase(file);
  } else {
    file->second.corrupt(scene_.random);
  }
  judge_.note_damage();
  if (fault == Fault::kFileLostUnverified) return await_check();
  if (fault == Fault::kFileCorruptUnverified) return await_verification();
  // Without its last point, a location looks complete, and without its manifest, a set looks
  // unfinished. Only an agent can notice these losses.
  if ((is_last_point || is_manifest_of_set) && fault == Fault::kFileLost) {
    const int64_t wait_ms =
        (scene_.settings.groups_every_ns + scene_.settings.unit_ns) / env::kMillisecond;
    const uint64_t until_ms = scene_.cluster().clock.now_ms() + static_cast<uint64_t>(wait_ms);
    while (judge_.claimed_ms() < until_ms && scene_.now_ns() < 2 * scene_.settings.faults_ns &&
           scene_.pause(kSecond)) {
    }
  }
  // Only the identity file tells `verify` where to report, and only an agent writes it again.
  for (int attempt = 0; attempt < kVerifyAttemptsMax && scene_.pause(scene_.random_units(0, 4));
       ++attempt) {
    if (run_verify(scene_)) return judge_.note_verified();
  }
  scene_.fail("STUCK: verify cannot report to the cluster");
}

void Faults::unmount() {
  if (!judge_.health_problem().empty()) return;
  judge_.note_damage();
  const auto& below = scene_.location().below_mount.emplace();
  const int64_t duration_ns = choose_duration();
  endure("the volume is unmounted", Effect::kMayStopBackup, duration_ns);
  if (below.contains(agent::kIdentityFile)) {
    scene_.fail("LOST: an agent has begun a backup below the mount point");
  }
  if (duration_ns > 2 * scene_.settings.max_age_ns && judge_.health_problem().empty()) {
    scene_.fail("LOST: health is ok although the volume is unmounted");
  }
  scene_.location().below_mount.reset();
  await_check();
}

/// An agent lists all files once per quarter of --keep.
void Faults::await_check() {
  if (scene_.pause(scene_.settings.keep_ns / 4 + scene_.settings.unit_ns)) judge_.note_verified();
}

/// The pass that is running may have read the file already.
void Faults::await_verification() {
  if (scene_.pause(2 * scene_.settings.base_every_ns + scene_.settings.unit_ns))
    judge_.note_verified();
}

void Faults::terminate(AgentService& agent, int64_t duration_ns) {
  const int64_t signalled_ns = scene_.now_ns();
  const bool is_undisturbed = is_only_fault() && agents_.size() == 1 && agent.has_run_for(kMinute);
  agent.terminate(duration_ns);
  endure(agent.name() + " is terminated", effect_on_one_agent(), duration_ns);
  if (is_undisturbed && duration_ns > kMinute)
    judge_.expect_saved(signalled_ns, "the agent got SIGTERM then");
}

void Faults::shift_clocks(Fault fault, AgentService& agent) {
  constexpr std::array kErrorsNs = {3 * kSecond, 45 * kSecond, 3 * kMinute, 2 * kHour, 30 * kDay};
  const int64_t size_ns = kErrorsNs[scene_.random.below(kErrorsNs.size())];
  const int64_t error_ns = scene_.random.chance(0.5) ? size_ns : -size_ns;
  const auto set_error = [&](int64_t now_error_ns) {
    if (fault != Fault::kAgentClock) scene_.cluster().clock.set_error(now_error_ns);
    for (AgentService& each : agents_) {
      if (fault == Fault::kAllClocks || (fault == Fault::kAgentClock && &each == &agent)) {
        each.machine.clock_error_ns = now_error_ns;
      }
    }
  };
  const std::string whose = fault == Fault::kAgentClock     ? agent.name() + "'s clock"
                            : fault == Fault::kClusterClock ? "the cluster's clock"
                                                            : "every clock";
  set_error(error_ns);
  endure(whose + " is " + elapsed_text(size_ns) + (error_ns > 0 ? " ahead" : " behind"),
         fault == Fault::kAgentClock ? Effect::kHarmless : Effect::kMayStopBackup,
         choose_duration());
  set_error(0);
  // The record then keeps the wrong times.
  if (fault != Fault::kAgentClock && scene_.random.chance(0.3))
    inject_in_agents(Fault::kKillAll, agent);
}

void Faults::inject_in_agents(Fault fault, AgentService& agent) {
  const int64_t duration_ns = choose_duration();
  const auto restart_with_keep = [this](int64_t keep_ns) {
    for (AgentService& each : agents_) {
      each.keep_ns = keep_ns;
      each.terminate(0);
    }
  };
  switch (fault) {
    case Fault::kKill:
      agent.kill(duration_ns);
      return endure(agent.name() + " is killed", effect_on_one_agent(), duration_ns);
    case Fault::kKillAll:
      for (AgentService& each : agents_) each.kill(duration_ns);
      return endure("all agents are killed", Effect::kMayStopBackup, duration_ns);
    case Fault::kTerminate:
      return terminate(agent, duration_ns);
    case Fault::kSuspend:
      agent.suspend(duration_ns);
      return endure(agent.name() + " is suspended", effect_on_one_agent(), duration_ns);
    default:
      // The location must know the intended period first.
      if (!judge_.health_problem().empty()) return;
      restart_with_keep(10 * kSecond);
      endure("--keep is mistyped", Effect::kHarmless, duration_ns);
      return restart_with_keep(scene_.settings.keep_ns);
  }
}

void Faults::inject_in_cluster(Fault fault, AgentService& agent) {
  Cluster& cluster = scene_.cluster();
  if (fault == Fault::kClusterCutOff) {
    return endure_with(agent.machine.reaches_cluster, false, true,
                       agent.name() + " cannot reach the cluster", effect_on_one_agent());
  }
  if (fault == Fault::kClusterFlaky) {
    return endure_with(cluster.failure_chance, 0.1, 0.0, "requests fail", Effect::kMayStopBackup);
  }
  if (fault == Fault::kFeedLost) {
    scene_.note("FAULT the feed is lost");
    for (auto& [name, feed] : cluster.feeds) feed.is_lost = true;
    return;
  }
  const bool is_range = fault == Fault::kRangeDown;
  std::vector<GroupId> candidates;
  for (const registry::GroupRecord* group : cluster.view().groups()) {
    if (group->id != registry::kRegistryGroup && is_range_group(group->id) == is_range) {
      candidates.push_back(group->id);
    }
  }
  const GroupId group = candidates[scene_.random.below(candidates.size())];
  cluster.unavailable.insert(group);
  endure("group " + to_string(group) + " is down",
         is_range ? Effect::kMayStopBackup : Effect::kHarmless, choose_duration());
  cluster.unavailable.erase(group);
}

}  // namespace multiraft::backup_sim

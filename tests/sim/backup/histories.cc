#include "histories.h"

#include <absl/strings/str_cat.h>

#include <algorithm>

#include "backup/agent/layout.h"
#include "backup/archive.h"
#include "second_site.h"

namespace multiraft::backup_sim {
namespace {

/// An agent waits for the turn of the one before it, and may have been refused just before.
constexpr int64_t kVerdictNsMax = 3 * kMinute;

}  // namespace

Histories::Histories(Scene& scene, Judge& judge, std::deque<AgentService>& agents)
    : scene_(scene), judge_(judge), agents_(agents) {
  scene.on_written = [this](Process& process, const Location& location, const std::string& name) {
    if (!started_ns_.empty()) note_written(dynamic_cast<Tool&>(process), location, name);
  };
}

void Histories::note_written(const Tool& agent, const Location& location, const std::string& name) {
  if (&location != &scene_.location()) return;
  if (name.starts_with(agent::kGroupsDirectory) && name.ends_with(backup::kListName)) {
    scene_.scheduler.spawn(nullptr, [this] { judge_.check_newest_set(); });
  }
  if (!name.starts_with(agent::kChangesDirectory)) return;
  const auto point = agent::Point::parse({}, name.substr(name.rfind('/') + 1));
  if (!point) return;
  const Cluster& cluster = *agent.site().cluster;
  const int64_t cut_ns = cluster.clock.last_moment_by(point->time_ms);
  // The cluster that the site had before has cut this point.
  if (cut_ns < started_ns_[&cluster]) return;
  Tip& tip = tips_[&location];
  // Two agents that begin at the same time cannot know of each other.
  const bool can_know = tip.written_ns < std::max(agent.started_ns(), started_ns_[&cluster]);
  if (can_know && has_other_history(cluster) && adopter_ != &cluster) {
    scene_.fail("TWO HISTORIES: " + agent.site().name + " has added " + name +
                " to a location with writes that it lacks");
  }
  tip = {&cluster, cluster.keys().number_at(cut_ns - kSecond), scene_.now_ns()};
}

bool Histories::has_other_history(const Cluster& cluster) const {
  const auto found = tips_.find(&scene_.location());
  if (found == tips_.end() || found->second.author == nullptr) return false;
  const Tip& tip = found->second;
  return tip.revision > cluster.keys().last_number() ||
         tip.author->keys().at(tip.revision) != cluster.keys().at(tip.revision);
}

Cluster& Histories::take_copy() {
  scene_.note("production's directories are copied");
  started_ns_.try_emplace(&scene_.cluster(), 0);
  ++scene_.outcome.copies;
  return scene_.clusters.emplace_back(
      scene_.cluster().copy(absl::StrCat("copy", scene_.clusters.size(), "-")));
}

void Histories::start(Cluster& copy, bool has_flag) {
  scene_.note(has_flag ? "the copy starts with -restored_at" : "the copy starts without a flag");
  copy.start_from_copy(has_flag, scene_.random);
  started_ns_[&copy] = scene_.now_ns();
}

void Histories::stop_agents(int64_t downtime_ns) {
  const bool kills = scene_.random.chance(0.5);
  for (AgentService& each : agents_) {
    kills ? each.kill(downtime_ns) : each.terminate(downtime_ns);
  }
}

void Histories::run_copy() {
  if (!judge_.health_problem().empty()) return;
  const bool has_flag = scene_.random.chance(0.4);
  const bool is_stopped = scene_.random.chance(0.4);
  const int64_t delay_ns = scene_.random.chance(0.3) ? 0 : scene_.random_units(0, 3);
  const int64_t lifetime_ns =
      scene_.random.chance(0.5) ? kVerdictNsMax : scene_.random_units(0.2, 2);
  if (is_stopped) {
    scene_.note("FAULT production's agents are stopped");
    stop_agents(delay_ns + lifetime_ns + kMinute);
    if (!scene_.pause(random_ns(scene_.random, 0, 30 * kSecond))) return;
  }
  Cluster& copy = take_copy();
  if (!scene_.pause(delay_ns)) return;
  start(copy, has_flag);
  // If production has not saved anything since, the copy looks like a cluster that has moved.
  const bool may_take_over = is_stopped && !has_flag && !has_other_history(copy);
  if (may_take_over) judge_.note_other_history();
  {
    const SecondSite staging(scene_, {"staging", &copy, &scene_.location()},
                             Applications::Pace::kBusy);
    if (!scene_.pause(lifetime_ns)) return;
    if (!may_take_over && lifetime_ns == kVerdictNsMax &&
        (!staging.agent.refusal || health_problem_of(copy).empty())) {
      return scene_.fail("TWO HISTORIES: the agent or the health of staging does not show it");
    }
  }
  scene_.note("staging is removed");
  if (!may_take_over) check_newest_restore();
  if (!is_stopped) return;
  for (AgentService& each : agents_) each.kill(0);
  await_backup();
}

void Histories::rewind() {
  if (!judge_.health_problem().empty()) return;
  Cluster& copy = take_copy();
  if (!scene_.pause(scene_.random.chance(0.3) ? random_ns(scene_.random, 0, 20 * kSecond)
                                              : scene_.random_units(0, 5))) {
    return;
  }
  const uint64_t discarded_revision = scene_.cluster().keys().last_number();
  if (scene_.random.chance(0.6)) stop_agents(random_ns(scene_.random, 0, kMinute));
  scene_.note("FAULT production returns to the copy");
  start(copy, scene_.random.chance(0.3));
  scene_.production.cluster = &copy;
  judge_.note_other_history();
  // The position of the agent then exists again, but means another state.
  if (scene_.random.chance(0.7)) {
    while (copy.keys().last_number() <= discarded_revision) copy.write_keys(scene_.random);
  }
  await_backup();
}

void Histories::await_backup() {
  const uint64_t began_ms = scene_.cluster().clock.now_ms();
  const auto is_refused = [](const AgentService& each) { return each.refusal.has_value(); };
  int64_t deadline_ns = scene_.now_ns() + kVerdictNsMax;
  for (bool has_chosen = false; scene_.pause(5 * kSecond);) {
    if (!has_chosen && std::ranges::any_of(agents_, is_refused)) {
      if (judge_.health_problem().empty()) {
        return scene_.fail("TWO HISTORIES: health is ok although an agent is refused");
      }
      choose_history();
      has_chosen = true;
      deadline_ns = scene_.now_ns() + kVerdictNsMax;
    }
    if (judge_.claimed_ms() > began_ms && judge_.health_problem().empty()) break;
    if (scene_.now_ns() > deadline_ns) {
      return scene_.fail("STUCK: the backup does not continue: " + judge_.health_problem());
    }
  }
  for (AgentService& each : agents_) each.refusal.reset();
  judge_.note_own_history();
  check_newest_restore();
}

void Histories::choose_history() {
  stop_agents(kHour);
  if (!scene_.pause(30 * kSecond)) return;
  Cluster& cluster = scene_.cluster();
  if (scene_.random.chance(0.6)) {
    adopter_ = &cluster;
    for (AgentService& each : agents_) each.adopted_epoch = cluster.view().epoch().text();
  } else {
    Tool tool(scene_, scene_.production, "the operator");
    if (tool.run("backup forget " + cluster.view().backups()->front().name + " --yes") !=
        Exit::kOk) {
      return scene_.fail("STUCK: backup forget " + tool.describe_end());
    }
    scene_.production.location =
        &scene_.location_at(absl::StrCat("s3://sim/production-", scene_.locations.size()));
  }
  stop_agents(0);
}

void Histories::check_newest_restore() {
  const ClusterId id(100 + scene_.clusters.size());
  const Site target{"the new cluster", &scene_.clusters.emplace_back(scene_.scheduler, id)};
  const Demand demand{.earliest = judge_.demand_at(judge_.claimed_ms()).earliest,
                      .ignores_access = true};
  Tool tool(scene_, target, "the restore");
  if (tool.run("backup restore " + Tool::words_for(scene_.location()) +
               " --partial --add-users --yes") != Exit::kOk) {
    return scene_.fail("LOST: the restore of the newest point " + tool.describe_end());
  }
  const Status compared =
      compare_keys(scene_.cluster(), target.cluster->keys().current(), demand).status();
  if (!compared) scene_.fail(compared.message() + ", in a restore of the newest point");
}

}  // namespace multiraft::backup_sim

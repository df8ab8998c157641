#include "world.h"

#include <algorithm>
#include <deque>
#include <optional>

#include "agents.h"
#include "applications.h"
#include "backup/agent/undo_copy.h"
#include "faults.h"
#include "judge.h"

namespace multiraft::backup_sim {
namespace {

/// The longest pauses of an agent between two attempts are five minutes, and two can add up.
constexpr int64_t kRecoveryNsMax = 12 * kMinute;
constexpr int64_t kExitNsMax = 10 * kMinute;
/// In Settings::unit_ns. The faults last for 30, and the wait for retention for up to 59.
constexpr int64_t kRunUnitsMax = 300;

class World {
 public:
  World(const Settings& settings, bool prints_notes) : scene_(settings, prints_notes) {
    for (size_t i = 1; i <= settings.agents; ++i) {
      agents_.emplace_back(scene_, scene_.production, "agent " + std::to_string(i));
    }
    scene_.cluster().populate(scene_.random);
    scene_.location().around_change = [this](Process& process) { count_crash_step(process); };
    scene_.on_last_point = [this](int64_t signalled_ns) {
      judge_.expect_saved(signalled_ns, "the agent got SIGTERM then, and has exited with 0");
    };
  }

  Outcome run() {
    scene_.scheduler.run([this] {
      applications_.emplace(scene_, scene_.production, Applications::Pace::kUsual);
      start([this] { watch(); });
      for (AgentService& agent : agents_) start([&agent] { agent.run(); });
      endure_faults();
      expect_recovery();
      if (scene_.settings.awaits_retention) expect_retention();
      shut_down();
    });
    return scene_.outcome;
  }

 private:
  void start(Task body) { scene_.scheduler.spawn(nullptr, std::move(body)); }

  void watch() {
    std::string problem;
    while (scene_.pause(scene_.random_units(0, 2))) {
      if (std::exchange(problem, judge_.health_problem()) != problem) {
        scene_.note("HEALTH " + (problem.empty() ? "ok" : problem));
      }
      judge_.audit();
      if (scene_.settings.schedule.is_calm && scene_.now_ns() > 2 * kMinute)
        judge_.expect_recent("nothing fails");
      check_refusals();
      check_duration();
    }
  }

  void check_duration() {
    if (scene_.now_ns() < kRunUnitsMax * scene_.settings.unit_ns) return;
    scene_.fail("ENDLESS: the run continues; its replay shows which command has not exited");
  }

  void check_refusals() {
    if (judge_.has_seen_damage() || judge_.has_other_history()) return;
    for (const AgentService& each : agents_) {
      if (each.refusal) scene_.fail("REFUSED: " + each.name() + " " + *each.refusal);
    }
  }

  void count_crash_step(Process& process) {
    if (scene_.now_ns() > scene_.settings.faults_ns) return;
    if (++scene_.outcome.crash_steps != scene_.settings.crash_step) return;
    scene_.note("FAULT the agent crashes");
    process.kill();
    start([this] { judge_.audit(); });
  }

  void endure_faults() {
    size_t running = scene_.settings.schedule.lanes.size();
    for (const std::vector<Fault>& lane : scene_.settings.schedule.lanes) {
      start([this, &lane, &running] {
        faults_.run_lane(lane);
        --running;
        scene_.scheduler.wake(&running);
      });
    }
    scene_.pause(scene_.settings.faults_ns);
    while (running > 0) scene_.scheduler.wait(&running);
  }

  /// Health can still be ok from before the last fault, so it must stay ok for longer than that.
  void expect_recovery() {
    scene_.note("the faults have ended");
    const Settings& settings = scene_.settings;
    const int64_t deadline_ns = scene_.now_ns() + kRecoveryNsMax + settings.max_age_ns;
    const int64_t proof_ns =
        settings.max_age_ns + 2 * std::min(settings.groups_every_ns, 2 * settings.unit_ns);
    for (int64_t ok_since_ns = scene_.now_ns(); scene_.now_ns() - ok_since_ns < proof_ns;) {
      if (!scene_.pause(settings.unit_ns / 4)) return;
      const std::string problem = judge_.health_problem();
      if (problem.empty()) continue;
      if (judge_.has_seen_damage() && scene_.now_ns() > deadline_ns - kRecoveryNsMax / 2)
        accept_loss();
      if (scene_.now_ns() > deadline_ns) return scene_.fail("STUCK: " + problem);
      ok_since_ns = scene_.now_ns();
    }
    judge_.audit();
    judge_.expect_recent("the faults have ended");
  }

  /// `backup accept-loss`.
  void accept_loss() {
    const auto backups = scene_.cluster().view().backups();
    for (const registry::BackupRecord& record : *backups) {
      scene_.cluster().apply(
          registry::NoteBackupEvent{.name = record.name,
                                    .type = registry::NoteBackupEvent::Type::kLossAccepted,
                                    .now_ms = scene_.cluster().clock.now_ms()});
    }
  }

  /// A base may just have begun, and the sets after it are needed until the next base is too old.
  void expect_retention() {
    const Settings& settings = scene_.settings;
    const int64_t began_ns = scene_.now_ns();
    // This stands for the three days after which these holds end.
    for (const std::string& hold : scene_.abandoned_holds) scene_.location().files.erase(hold);
    if (!scene_.pause(2 * settings.keep_ns + 3 * settings.base_every_ns)) return;
    for (const auto& [name, file] : scene_.location().files) {
      const bool describes_location =
          name == agent::kIdentityFile || name.starts_with("retention/keep_");
      // Only the operator deletes the copies that undo a rollback.
      const bool is_undo_copy = name.starts_with(agent::kUndoDirectory);
      if (file.written_ns < began_ns && !describes_location && !is_undo_copy) {
        return scene_.fail("LEAK: " + name + " remains since " + elapsed_text(file.written_ns));
      }
    }
  }

  void shut_down() {
    scene_.end();
    applications_.reset();
    const int64_t deadline_ns = scene_.now_ns() + kExitNsMax;
    while (scene_.scheduler.thread_count() > 1 && scene_.now_ns() < deadline_ns) {
      scene_.scheduler.sleep(kSecond);
    }
    if (scene_.scheduler.thread_count() > 1 && scene_.outcome.violation.empty()) {
      scene_.outcome.violation =
          "STUCK: a thread continues although all of its calls are cancelled";
    }
  }

  Scene scene_;
  Judge judge_{scene_};
  std::optional<Applications> applications_;
  std::deque<AgentService> agents_;
  Faults faults_{scene_, judge_, agents_};
};

}  // namespace

Outcome simulate(const Settings& settings, bool prints_notes) {
  return World(settings, prints_notes).run();
}

}  // namespace multiraft::backup_sim

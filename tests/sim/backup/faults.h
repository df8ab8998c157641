#pragma once
// Makes the storage, the clocks, the agents and the cluster fail, and repairs them again.

#include <deque>
#include <string>
#include <vector>

#include "agents.h"
#include "histories.h"
#include "judge.h"
#include "scene.h"

namespace multiraft::backup_sim {

class Faults {
 public:
  Faults(Scene& scene, Judge& judge, std::deque<AgentService>& agents)
      : scene_(scene), judge_(judge), agents_(agents), histories_(scene, judge, agents) {}

  /// Blocks until Settings::faults_ns has passed, and the last of these faults has been repaired.
  void run_lane(const std::vector<Fault>& lane);

 private:
  enum class Effect : uint8_t {
    kMayStopBackup,
    kHarmless,  ///< If it is the only fault, the backup must stay recent.
  };

  void inject(Fault fault);
  void inject_in_storage(Fault fault, AgentService& agent);
  void inject_in_agents(Fault fault, AgentService& agent);
  void inject_in_cluster(Fault fault, AgentService& agent);
  void operate(Fault fault);
  void roll_back(Fault fault);
  void use_time_in_gap();
  void shift_clocks(Fault fault, AgentService& agent);
  void damage_file(Fault fault);
  void unmount();
  /// Gives the agent the time to notice that files are missing.
  void await_check();
  /// Gives it the time to read all files.
  void await_verification();
  void terminate(AgentService& agent, int64_t duration_ns);
  bool is_only_fault() const;
  /// Lets a fault last.
  void endure(const std::string& fault, Effect effect, int64_t duration_ns);
  /// Sets a switch for the duration of a fault.
  template <class T>
  void endure_with(T& setting, T faulty, T normal, const std::string& fault, Effect effect);
  int64_t choose_duration();
  Effect effect_on_one_agent() const;

  Scene& scene_;
  Judge& judge_;
  std::deque<AgentService>& agents_;
  Histories histories_;
  uint64_t last_pause_ms_ = 0;  ///< A rollback may refuse earlier times, unless they are points.
};

}  // namespace multiraft::backup_sim

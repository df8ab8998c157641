#pragma once
// Clusters that start from a copy of production's state directories, with its backup's settings.
// pgBackRest's issue 2064 is such a case: a second timeline reached a repository by mistake.

#include <cstdint>
#include <deque>
#include <map>
#include <string>

#include "agents.h"
#include "judge.h"
#include "scene.h"

namespace multiraft::backup_sim {

/// No agent may continue a location that has writes which its cluster lacks, unless the operator
/// has allowed it. The clocks must always be right.
class Histories {
 public:
  Histories(Scene& scene, Judge& judge, std::deque<AgentService>& agents);

  /// Runs a copy as staging for a while. Production's agents run, or are stopped meanwhile.
  void run_copy();
  /// Returns production to a copy, below its running agents or with a restart of them.
  void rewind();

 private:
  /// The last change file that a location has got.
  struct Tip {
    const Cluster* author = nullptr;
    uint64_t revision = 0;
    int64_t written_ns = 0;
  };

  void note_written(const Tool& agent, const Location& location, const std::string& name);
  /// True if production's location has a point with writes that this cluster lacks.
  bool has_other_history(const Cluster& cluster) const;
  Cluster& take_copy();
  void start(Cluster& copy, bool has_flag);
  void stop_agents(int64_t downtime_ns);
  /// Waits until production's backup continues. If its agents are refused, the operator acts.
  void await_backup();
  void choose_history();
  /// The newest restore must return a state of production, or be refused.
  void check_newest_restore();

  Scene& scene_;
  Judge& judge_;
  std::deque<AgentService>& agents_;
  std::map<const Location*, Tip> tips_;
  std::map<const Cluster*, int64_t> started_ns_;
  const Cluster* adopter_ = nullptr;  ///< Its agents have got --adopt-epoch.
};

}  // namespace multiraft::backup_sim

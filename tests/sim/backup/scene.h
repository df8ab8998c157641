#pragma once
// What all parts of one run share.

#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <set>
#include <string>
#include <vector>

#include "cluster.h"
#include "location.h"
#include "scheduler.h"
#include "settings.h"
#include "site.h"

namespace multiraft::backup_sim {

struct Outcome {
  std::string violation;  ///< The first one; empty if there was none.
  uint64_t digest = 0;    ///< Of all notes and their times.
  int64_t simulated_ns = 0;
  uint64_t crash_steps = 0;  ///< Until the faults ended; see Settings::crash_step.
  uint64_t removed_files = 0;
  uint64_t checked_points = 0;
  uint64_t full_restores = 0;
  uint64_t rollbacks = 0;
  uint64_t copies = 0;
};

class Scene {
 public:
  Scene(Settings chosen, bool prints_notes);

  int64_t now_ns() const { return scheduler.now_ns(); }
  /// Between so many of Settings::unit_ns.
  int64_t random_units(double low, double high);
  /// Returns false, and does so at once, when the run is over.
  bool pause(int64_t duration_ns);
  void note(const std::string& text);
  /// Ends the run.
  void fail(const std::string& violation);
  void end();
  bool is_over() const { return is_over_; }
  /// True if the cluster's clock does not tell which moment an --at with this time means.
  bool is_ambiguous(uint64_t time_ms) const;
  /// It is empty at first.
  Location& location_at(const std::string& url);
  /// Those of production.
  Cluster& cluster() const { return *production.cluster; }
  Location& location() const { return *production.location; }

  const Settings settings;
  Prng random;
  Scheduler scheduler;
  /// These keep their addresses until the run ends.
  std::deque<Cluster> clusters;
  std::map<std::string, Location> locations;
  Site production;
  Outcome outcome;
  std::vector<Process*> commands;  ///< Those that are running. end() kills them.
  /// The paths of the holds of running commands.
  std::map<std::string, const Process*> running_holds;
  /// A command that has failed, or whose storage has, leaves its hold for three days.
  std::set<std::string> abandoned_holds;
  std::function<void(Process&, const Location&, const std::string& name)> on_written;
  /// An agent of production that has had the turn since SIGTERM has exited with 0.
  std::function<void(int64_t signalled_ns)> on_last_point;

 private:
  const bool prints_notes_;
  bool is_over_ = false;
};

/// "1:02:03.456".
std::string elapsed_text(int64_t time_ns);

}  // namespace multiraft::backup_sim

#pragma once
// What all parts of one run share.

#include <cstdint>
#include <string>

#include "cluster.h"
#include "location.h"
#include "scheduler.h"
#include "settings.h"

namespace multiraft::backup_sim {

struct Outcome {
  std::string violation;  ///< The first one; empty if there was none.
  uint64_t digest = 0;    ///< Of all notes and their times.
  int64_t simulated_ns = 0;
  uint64_t crash_steps = 0;  ///< Until the faults ended; see Settings::crash_step.
  uint64_t removed_files = 0;
  uint64_t checked_points = 0;
  uint64_t full_restores = 0;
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
  /// True if the cluster's clock does not tell which moment an --at with this time means.
  bool is_ambiguous(uint64_t time_ms) const;

  const Settings settings;
  Prng random;
  Scheduler scheduler;
  Cluster cluster;
  Location location;
  Outcome outcome;

 private:
  const bool prints_notes_;
  bool is_over_ = false;
};

/// "1:02:03.456".
std::string elapsed_text(int64_t time_ns);

}  // namespace multiraft::backup_sim

#pragma once
// Takes whole zones away from a cluster whose health is ok. Every group must then commit, and the
// surviving nodes must be ready. After each disturbance, health must return to ok with a zone
// failure tolerance of 1. The operator only does what health or the manual advises.

#include <cstdint>
#include <optional>
#include <set>
#include <string>

#include "operators.h"
#include "zone_judge.h"

namespace multiraft::sim {

class ZoneDrill {
 public:
  ZoneDrill(Machines& machines, Operators& operators, ZoneJudge& judge, const Settings& settings);

  /// One round of Schedule::kZones: an outage, which may be followed by a procedure of an operator.
  /// No other fault may happen meanwhile.
  void play_round();

  /// True in Schedule::kZones, and in half of the other seeds with labels.
  bool ends_the_run() const;
  /// Needs a cluster that has recovered, and leaves a zone down, so it must come last.
  void end_the_run();

  /// Crashes, freezes or cuts off all nodes of the zone for `ns`.
  void fail_zone(uint64_t zone, int64_t ns);

 private:
  // -- These let time pass. They return false after a violation.
  bool await_ok();
  bool survives_outage(int64_t ns);
  bool restore_missing_zones();
  void replace_dead_node();
  void replace_disk();
  std::optional<service::Health> health_of(uint64_t id);
  bool is_ready(uint64_t id, std::string& missing);

  void change_default_rule();
  void follow_advice(const service::Health& health);
  void enlarge_small_groups();
  /// Health is not trusted until it has had the time to notice what happens now.
  void note_disturbance() { trusted_from_ = machines_.now() + judge_.lag_max_ns(); }
  uint64_t any_node() { return machines_.ids()[random_.below(machines_.ids().size())]; }

  Machines& machines_;
  Operators& operators_;
  ZoneJudge& judge_;
  const Settings& settings_;
  /// The time in which the cluster must complete a repair.
  const int64_t limit_ns_;
  Prng random_;
  env::MonotonicTime trusted_from_;
};

}  // namespace multiraft::sim

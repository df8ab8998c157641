#pragma once
// Ends a run of the schedule `history` with two races that only the last round of a cut can notice.
// Each needs several messages to be late by just the right time, and no other write may make the
// cut fail. They are therefore scripted, and run when the cluster is idle.

#include <cstdint>
#include <functional>
#include <optional>
#include <string>

#include "history_scene.h"
#include "range_orders.h"
#include "service/history/range_history.h"
#include "wiretap.h"

namespace multiraft::sim {

class CutDrill {
 public:
  CutDrill(HistoryScene& scene, Operators& operators, Wiretap& wiretap);

  /// Lets time pass. A race is left out if the cluster lacks the nodes or ranges for it.
  void run(int64_t limit_ns);
  /// Call this for every request that leaves a node.
  void sent(const std::string& host, const wire::Request& request);

 private:
  using Stage = service::CutRequest::Stage;
  /// Gets CutRequest::hold_ns.
  using OnRound = std::function<void(int64_t)>;

  /// Two keys in ranges with different leaders.
  struct Cast {
    std::string low;
    std::string high;
    GroupId low_range{};
    uint64_t low_leader = 0;
    uint64_t high_leader = 0;
  };

  /// Splits a range and moves a leader if that is needed.
  std::optional<Cast> draw_cast();
  void replace_surveyed_leader(const Cast& cast);
  void commit_between_holds(const Cast& cast);

  /// Calls `notice` once, when this node next sends a round of this stage.
  void at_next_round(uint64_t node, Stage stage, OnRound notice);
  /// Like Machines::wait(), in steps that are much shorter than a heartbeat interval.
  bool step_until(const std::function<bool()>& done);
  void take_snapshot(uint64_t coordinator, const Cast& cast);
  /// Waits for the snapshot and the writes of a race, and ends its faults.
  void end_race(int64_t limit_ns);
  /// Unlike Machines::cut(), this never loses data.
  void set_cut(uint64_t from, uint64_t to, bool is_cut);

  HistoryScene& scene_;
  Machines& machines_;
  Operators& operators_;
  Wiretap& wiretap_;
  RangeOrders orders_;
  bool is_snapshot_open_ = false;
  std::string awaited_host_;
  Stage awaited_stage_ = Stage::kSurvey;
  OnRound on_round_;
};

}  // namespace multiraft::sim

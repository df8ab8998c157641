#pragma once
// Disturbs a cluster while clients use it: with random faults, and with biased schedules that steer
// it into corner cases which random faults rarely reach.

#include <cstdint>

#include "merge_schedules.h"
#include "operators.h"
#include "range_schedules.h"
#include "replica_moves.h"
#include "wiretap.h"
#include "write_probe.h"
#include "zone_drill.h"

namespace multiraft::sim {

class Chaos {
 public:
  Chaos(Machines& machines, Operators& operators, WriteProbe& probe, Wiretap& wiretap,
        ZoneDrill& zones, const Settings& settings);

  /// Runs until the time is over or a violation is found. Some faults may still last afterwards.
  void run();
  /// Call this for each Raft message that leaves a node.
  void sent(const wire::GroupMessage& message);

 private:
  // -- Random faults.
  Fault draw();
  void inject(Fault fault);
  void restart(uint64_t id);
  void weaken(uint64_t id);
  void partition();
  void slow_network();
  using Stall = void (Machines::*)(uint64_t id, int64_t ns);
  void slow_down(Stall stall, uint64_t id, uint64_t times);
  void fail_disk(uint64_t id);
  void change_clock(uint64_t id);
  void lose_disk(uint64_t id, bool old_copy);
  void put_old_disk();
  void flip_bit(uint64_t id);
  void await_snapshot();
  void disturb_snapshot(uint64_t sender, uint64_t receiver);
  void strike_soon(uint64_t leader, uint64_t coordinator);
  void disturb_transaction(uint64_t leader, uint64_t coordinator);

  // -- Biased schedules. Each call plays one round.
  void steer();
  void restart_in_time();
  void crash_again_and_again();
  void pause_leader();
  void figure8();
  void write_slowly();
  void shrink();
  void swizzle();
  void fail_one_node();
  bool leads_a_group(uint64_t id);
  void outrun_lease();
  void delay_answers_to(uint64_t leader);
  void change_members_twice();

  uint64_t any_node();
  /// The leader of some group, or else any node.
  uint64_t some_leader(GroupId& group);
  GroupId any_group();
  /// A random duration of up to `most` election timeouts.
  int64_t elections(double most);
  bool pass(int64_t ns) { return machines_.pass(ns); }

  Machines& machines_;
  Operators& operators_;
  WriteProbe& probe_;
  Wiretap& wiretap_;
  ZoneDrill& zones_;
  const Settings& settings_;
  RangeOrders ranges_;
  RangeSchedules range_schedules_;
  ReplicaMoves moves_;
  MergeSchedules merges_;
  Prng random_;
  const uint64_t total_weight_;
  bool over_ = false;
  bool awaits_step_ = false;
  struct OldDisk {
    uint64_t machine = 0;
    std::unique_ptr<env::SimFileSystem> copy;
    env::MonotonicTime due;
  };
  OldDisk old_disk_;  ///< An earlier disk, given back to its machine later.
};

}  // namespace multiraft::sim

#pragma once
// The clients of the schedule `history`: readers of snapshots and consumers of feeds. In other
// schedules, all calls do nothing and succeed.

#include <cstdint>
#include <deque>
#include <string>

#include "cut_schedules.h"
#include "feed_consumer.h"
#include "history_scene.h"
#include "snapshot_readers.h"

namespace multiraft::sim {

class HistoryClients {
 public:
  HistoryClients(Machines& machines, Operators& operators, RangeClients& writers)
      : machines_(machines),
        scene_(machines, writers),
        faults_(scene_, operators),
        readers_(scene_) {}

  void begin();
  void process_ended(uint64_t node);
  HistoryScene& scene() { return scene_; }
  CutSchedules& faults() { return faults_; }

  // -- After the faults. Both let time pass, and say in `missing` what takes longer than
  // `limit_ns`.
  /// Snapshots must succeed while the other clients write. Afterwards, these clients write nothing.
  bool succeed_under_load(int64_t limit_ns, std::string& missing);
  /// Once nobody writes, the consumers must catch up, and acknowledging must free all saved rows.
  /// Then the feeds are deleted, and no pin may be left.
  bool leave_nothing(int64_t limit_ns, std::string& missing);

  /// What is wrong with the snapshots and checkpoints; empty if nothing is.
  std::string judge() { return scene_.judge().judge(); }

 private:
  /// Deletes the feeds that no consumer reads. True if there are none.
  bool delete_unread_feeds(std::string& missing);

  Machines& machines_;
  HistoryScene scene_;
  CutSchedules faults_;
  SnapshotReaders readers_;
  std::deque<FeedConsumer> consumers_;
  bool have_consumers_ended_ = false;
  bool is_deleting_ = false;
};

}  // namespace multiraft::sim

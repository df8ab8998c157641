#pragma once
// Checks that the files of each log keep to their share of the disk (docs/operate/disks.md). It
// looks at the disks themselves, and believes nothing that a node reports.
//
// A simulated disk has no size, so the share is the small limit "segments per log". Seeds in which
// that limit is not shrunk are not judged.

#include <cstdint>
#include <map>
#include <optional>
#include <string>

#include "machines.h"
#include "operators.h"

namespace multiraft::sim {

/// nullopt if logs have no limit in this seed.
std::optional<uint64_t> log_segments_max();

class LogSpaceJudge {
 public:
  LogSpaceJudge(Machines& machines, Operators& operators)
      : machines_(machines), operators_(operators) {}

  /// Call this regularly. A log can be cut only as fast as its entries are applied and flushed, so
  /// under faults it may be too long for a while.
  void look();
  /// For a cluster that has settled. Clients overwrite more than the logs may hold while one node
  /// is down, and no log may exceed its share even for a moment. Then that node must catch up.
  void run_drill(int64_t limit_ns);

 private:
  /// Describes a log of the node that is too long; empty if there is none.
  std::string excess_of(uint64_t node);
  std::string any_excess();
  void write_in_vain(GroupId group);

  Machines& machines_;
  Operators& operators_;
  std::map<uint64_t, env::MonotonicTime> exceeds_since_;
};

}  // namespace multiraft::sim

#pragma once
// Demands progress: one successful write to every group.

#include <cstdint>
#include <map>
#include <set>
#include <string>
#include <vector>

#include "operators.h"

namespace multiraft::sim {

/// Lets time pass until each of the groups has committed an empty entry through one of the nodes.
/// This also works for the registry. False after `limit_ns`; then `missing` names a group.
bool commit_in(Machines& machines, Operators& operators, const std::set<GroupId>& groups,
               const std::vector<uint64_t>& nodes, int64_t limit_ns, std::string& missing);

class WriteProbe {
 public:
  WriteProbe(Machines& machines, Operators& operators)
      : machines_(machines), operators_(operators) {}

  /// Lets time pass until each group has accepted a write. False after `limit_ns`; then `missing`
  /// names a group that has not. Node `spared` is not asked, and neither are groups that need it
  /// for a majority.
  bool write_everywhere(int64_t limit_ns, std::string& missing, uint64_t spared = 0);
  void process_ended(uint64_t node);

 private:
  struct Write {
    uint64_t number = 0;  ///< Of the attempt that is under way; 0: none is.
    uint64_t node = 0;
    uint64_t attempts = 0;
    bool done = false;
    std::string answer = "no answer";
  };

  bool all_written(std::string& missing, uint64_t spared);
  void write(const registry::GroupRecord& group, uint64_t spared);

  Machines& machines_;
  Operators& operators_;
  std::map<GroupId, Write> writes_;
  env::MonotonicTime new_groups_until_;  ///< Groups that appear later get no write.
  uint64_t last_number_ = 0;
};

}  // namespace multiraft::sim

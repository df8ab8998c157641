#pragma once
// Compares what health says about zones with the Raft configurations that the replicas have
// applied. It uses neither the registry's members nor the reports from which health is made.

#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>

#include "operators.h"

namespace multiraft::sim {

/// A group is *exposed* if its running voters outside some zone are no majority.
class ZoneJudge {
 public:
  ZoneJudge(Machines& machines, Operators& operators, const Settings& settings);
  ~ZoneJudge();

  /// From now on, it is a violation if a node's health is ok, or tolerates the loss of a zone,
  /// although a group has been exposed for longer than lag_max_ns(). Does nothing without labels.
  void begin();

  /// The time that health may need to notice a change.
  int64_t lag_max_ns() const;
  /// A serving node that nothing has delayed within that time, or 0 if there is none.
  uint64_t next_witness();
  /// A zone that some group needed at the last look, if there is one.
  std::optional<uint64_t> weak_zone() const;
  /// All groups of the registry, except group 1 while it has no keys.
  std::set<GroupId> groups_in_use();

 private:
  struct Configuration {
    LogIndex applied;
    raft::ConfState members;
  };
  struct Exposure {
    uint64_t zone = 0;
    raft::ConfState members;
    env::MonotonicTime since;
    /// The last time at which health was allowed to be ok in spite of it.
    env::MonotonicTime excused_at;
  };

  void look();
  void update_exposures();
  void ask_witness();
  std::optional<uint64_t> needed_zone(const raft::ConfState& members);
  void judge(uint64_t node, env::MonotonicTime asked_at, const service::Health& health);

  Machines& machines_;
  Operators& operators_;
  const Settings& settings_;
  env::SimExecutor executor_;
  std::map<GroupId, Configuration> configurations_;  ///< The newest that any replica has shown.
  std::map<GroupId, Exposure> exposures_;
  uint64_t witnesses_ = 0;
};

}  // namespace multiraft::sim

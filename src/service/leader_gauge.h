#pragma once
// Judges from the leaders of a node's groups whether the node is ready.

#include <cstdint>
#include <string>

namespace multiraft::service {

/// A node is ready if enough of its groups know a leader, and if it has the data of most groups: a
/// node with a new disk has none at first. An election takes only a moment and is no reason to
/// send clients elsewhere. So a missing leader only counts if it is missing in two checks in a
/// row.
///
/// Groups serve without the registry, and its outage affects all nodes alike. So it is no reason to
/// avoid a node, unless most of the node's groups have no leader either, as in a partition.
class LeaderGauge {
 public:
  /// Groups on this node, without group 0.
  struct UserGroups {
    uint64_t all = 0;
    uint64_t leaderless = 0;
    uint64_t unfilled = 0;  ///< Groups that wait for their first snapshot.
  };
  void update(bool registry_has_leader, const UserGroups& groups);
  struct Verdict {
    bool ok = true;
    std::string detail;  ///< Also set if ready, but some groups lack a leader.
  };
  Verdict registry() const;
  Verdict groups() const;

 private:
  uint32_t looks_without_registry_ = 0;
  uint32_t looks_without_groups_ = 0;
  uint32_t looks_isolated_ = 0;
  UserGroups user_groups_;
};

}  // namespace multiraft::service

#pragma once
// Compares what a restore has returned with what the cluster has really contained.

#include <cstdint>
#include <map>
#include <set>
#include <string>

#include "cluster.h"

namespace multiraft::backup_sim {

/// For each part of a cluster, a moment in the time that has really passed.
struct Moments {
  int64_t keys_ns = 0;
  int64_t users_ns = 0;
  int64_t other_groups_ns = 0;
  std::map<GroupId, int64_t> groups_ns{};
};

/// Each part must be in a state that it had at some moment from `earliest` until `latest_ns`.
struct Demand {
  Moments earliest{};
  int64_t latest_ns = kNever;
  std::set<GroupId> ignored_groups{};
  bool ignores_access = false;
};

/// A restore returns the access of its time, without what was withdrawn since.
struct AccessDemand {
  Access saved{};         ///< At the restored time.
  int64_t newest_ns = 0;  ///< The location has every change of access before this moment.
};

/// Returns when the state of each part was written, or an error that describes the violation.
Result<Moments> compare(const Cluster& cluster, const Contents& restored, const Demand& demand);
Result<Moments> compare_keys(const Cluster& cluster, const Rows& restored, const Demand& demand);
Status compare_access(const Cluster& cluster, const Access& restored, const AccessDemand& demand);

}  // namespace multiraft::backup_sim

#pragma once
// Finds the explicit groups and stores that have changed, and writes one set with them.

#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "backup/agent/catalog.h"
#include "backup/agent/group_planner.h"
#include "backup/agent/saved_registries.h"
#include "backup/agent/workplace.h"
#include "backup/archive.h"

namespace multiraft::agent {

/// The explicit groups and stores that the cluster has now. Reads only the registry, and blocks.
Result<FoundersByGroup> list_explicit_groups(const backup::Clients& clients);

/// Blocks; one thread. The failure of one group is remembered, and does not end a call.
class GroupSet {
 public:
  /// The references outlive it. `copies` are those that the location has.
  GroupSet(Workplace& place, SavedRegistries& registries, std::map<GroupId, GroupCopy> copies);
  ~GroupSet();

  /// Compares the cluster's registry with the one in `registry_directory`, asks the groups for
  /// their revisions, and writes nothing. Without `asks_all`, it asks only those that have no copy,
  /// and only if the registry has changed.
  Result<GroupPlanner::Probe> probe(const std::string& registry_directory, bool asks_all);
  /// Saves the registry, the groups of `order`, and those that have no copy yet. Call it once.
  Result<GroupPlanner::SavedSet> write(const GroupPlanner::Order& order);

  std::set<GroupId> failed_groups() const;
  Status first_failure() const;

 private:
  Status read_clock();
  Status probe_groups(const std::vector<const registry::GroupRecord*>& groups,
                      GroupPlanner::Probe& probe);
  Result<backup::Archive> write_files(storage::Storage& directory, const std::set<GroupId>& chosen);
  bool has_copy(GroupId group) const;
  /// The group as it was when its copy was saved. Null if there is none, or it cannot be read.
  const registry::GroupRecord* former(GroupId group);
  bool is_dispensable(GroupId group);

  Workplace& place_;
  SavedRegistries& registries_;
  const std::unique_ptr<client::Client> client_;
  const std::map<GroupId, GroupCopy> copies_;
  const uint64_t clock_falls_;
  uint64_t began_ms_ = 0;
  std::optional<RunId> id_;
  std::optional<RegistrySummary> written_;
  /// Also remembers those that cannot be read.
  std::map<std::string, std::shared_ptr<const RegistrySummary>> formers_;
  std::map<GroupId, kv::Revision> unchanged_;
  std::map<GroupId, Status> failures_;
  std::set<GroupId> dispensable_;
};

}  // namespace multiraft::agent

#pragma once
// Finds the explicit groups and stores that have changed, and writes one set with them.

#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "backup/archive.h"
#include "continuous/catalog.h"
#include "continuous/workplace.h"
#include "registry/view.h"

namespace multiraft::continuous {

/// A group that is deleted and created again has other founders.
using FoundersByGroup = std::map<GroupId, std::vector<ReplicaId>>;

/// The explicit groups and stores that the cluster has now. Reads only the registry, and blocks.
Result<FoundersByGroup> list_explicit_groups(const backup::Clients& clients);

/// Blocks; one thread. The failure of one group is remembered, and does not end a call.
class GroupSet {
 public:
  /// `place` outlives it. `copies` are those that the location has.
  GroupSet(Workplace& place, std::map<GroupId, GroupCopy> copies);
  ~GroupSet();

  /// Asks each group for its revision, and writes nothing.
  Result<std::set<GroupId>> find_changed();
  bool is_unchanged(GroupId group) const { return unchanged_.contains(group); }
  /// After find_changed(): compares users, rules and the list of groups with an archive.
  bool has_registry_changed(const std::string& directory);
  /// Saves the registry, the `chosen` groups, and those that have no copy yet. Call it once.
  Result<backup::Archive> write(const std::set<GroupId>& chosen);

  /// After write().
  const RunId& id() const { return *id_; }
  std::set<GroupId> failed_groups() const;
  Status first_failure() const;

 private:
  Status read_clock();
  Result<backup::Archive> write_files(storage::Storage& directory, const std::set<GroupId>& chosen);
  /// Null if it cannot be read.
  const registry::RegistryView* registry_in(const std::string& directory);
  bool is_dispensable(GroupId group);

  Workplace& place_;
  const std::unique_ptr<client::Client> client_;
  const std::map<GroupId, GroupCopy> copies_;
  const uint64_t clock_falls_;
  uint64_t began_ms_ = 0;
  std::optional<RunId> id_;
  std::optional<registry::RegistryView> registry_;  ///< Of the cluster, when it was probed.
  std::map<std::string, std::optional<registry::RegistryView>> saved_registries_;
  std::map<GroupId, kv::Revision> unchanged_;
  std::map<GroupId, Status> failures_;
  std::set<GroupId> dispensable_;
};

}  // namespace multiraft::continuous

// The version of the cluster (docs/adr/0016-the-cluster-version.md).

#include "base/feature.h"
#include "registry/registry.h"
#include "registry/rules.h"

namespace multiraft::registry {

RegistryOutcome Registry::judge_versions(NodeId node, const VersionRange& versions) const {
  const uint32_t version = view_->cluster_version();
  if (versions.contains(version)) return nothing_to_do();
  return conflict(version_conflict(node, versions, version));
}

RegistryOutcome Registry::run(const RaiseClusterVersion& c) {
  if (view_->empty()) return no_cluster();
  if (c.version <= view_->cluster_version()) return nothing_to_do();
  for (const NodeRecord& node : view_->nodes()) {
    if (node.versions.contains(c.version)) continue;
    return stale(node_text(node.id) + " works with versions " + to_string(node.versions) +
                 ", not with " + std::to_string(c.version));
  }
  if (!has_feature(view_->cluster_version(), Feature::kComparisons) &&
      has_feature(c.version, Feature::kComparisons)) {
    distrust_all_groups();
  }
  if (!has_feature(view_->cluster_version(), Feature::kZones) &&
      has_feature(c.version, Feature::kZones)) {
    adopt_default_group();
  }
  if (!has_feature(view_->cluster_version(), Feature::kRisingLoads) &&
      has_feature(c.version, Feature::kRisingLoads)) {
    edit().is_written_ = true;
  }
  if (!has_feature(view_->cluster_version(), Feature::kGroupFloors) &&
      has_feature(c.version, Feature::kGroupFloors)) {
    // Earlier releases have not recorded which groups they deleted.
    edit().deleted_groups_ = std::make_shared<const DeletedGroups>(
        DeletedGroups{.numbers = {}, .forgotten_through = GroupId(UINT64_MAX)});
  }
  edit().cluster_version_ = c.version;
  return done();
}

}  // namespace multiraft::registry

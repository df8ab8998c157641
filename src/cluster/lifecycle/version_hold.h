#pragma once
// A node holds the cluster version by registering fewer versions than its binary supports
// (docs/adr/0016-the-cluster-version.md). Every release honours that, so it needs no command.

#include <algorithm>
#include <cstdint>

#include "base/version_range.h"
#include "multiraft/status.h"

namespace multiraft::cluster {

/// A hold of 0 holds nothing. `cluster_version` is that of the node file, or 0 if it is not known.
/// The message of an error begins with the name of the setting.
Status check_hold(uint32_t hold, uint32_t cluster_version = 0);

/// Whether the node file, which has the version `saved`, must record the version `seen`.
bool must_save_version(uint32_t hold, uint32_t saved, uint32_t seen);

/// What a node with this hold registers. `cluster_version` is supported, or 0 if it is not known
/// yet. A hold that the cluster has passed keeps it where it is.
inline VersionRange versions_under_hold(const VersionRange& supported, uint32_t hold,
                                        uint32_t cluster_version) {
  const uint32_t highest = std::max({hold, cluster_version, supported.min});
  if (hold == 0 || highest >= supported.max) return supported;
  return {highest == cluster_version ? highest : supported.min, highest};
}

/// Tells a node that holds the version from one that runs an older release, which also supports all
/// earlier versions.
inline bool holds_version(const VersionRange& registered, uint32_t cluster_version) {
  return cluster_version > kFirstClusterVersion &&
         registered == VersionRange{cluster_version, cluster_version};
}

}  // namespace multiraft::cluster

#pragma once
// The versions of commands and formats that the nodes of a cluster share.

#include <cstdint>
#include <string>

#include "base/cluster_version.h"
#include "multiraft/types.h"

namespace multiraft {

/// The cluster versions that a program can work with, both ends included.
struct VersionRange {
  uint32_t min = 1;
  uint32_t max = 1;

  bool contains(uint32_t version) const { return version >= min && version <= max; }
  bool is_valid() const { return min >= 1 && min <= max; }
  friend bool operator==(const VersionRange&, const VersionRange&) = default;
};

inline std::string to_string(const VersionRange& range) {
  return range.min == range.max ? std::to_string(range.min)
                                : std::to_string(range.min) + " to " + std::to_string(range.max);
}

/// The versions at which this binary can start.
inline constexpr VersionRange kSupportedVersions{kFirstClusterVersion, kNewestClusterVersion};

/// Tells the operator what to do with a node whose program does not support the cluster's version.
std::string version_conflict(NodeId node, const VersionRange& versions, uint32_t cluster_version);

/// Tells the operator how to upgrade a cluster that is below kOldestPeerVersion.
std::string upgrade_path();

}  // namespace multiraft

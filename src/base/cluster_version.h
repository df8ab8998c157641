#pragma once
// The table of cluster versions (docs/adr/0016-the-cluster-version.md). The features that each of
// them enables are in base/feature.h.
//
// The cluster version is a number in the registry. It limits what nodes store and replicate. It can
// be as low as 1, because a stopped cluster of any release starts on this binary, and the number
// rises only once every registered node has run a newer binary. A member that never returns keeps
// it there until the operator removes that member.
//
// Clients are served only from kMinimumServingVersion on (cluster/lifecycle/serving_gate.h). Code
// that runs for a client therefore uses the features up to that version without a check. It must
// not even try one, because the registry on a node that has just started may still be empty or old.
// tests/compat/test_version_table.py lists the code that may name such a feature.
//
// The nodes that take part support kOldestPeerVersion, because older ones are refused
// (nodes/peer_versions.h). So a call between nodes needs no gate if that release serves it.

#include <cstdint>
#include <iterator>
#include <string_view>

namespace multiraft {

struct ClusterVersion {
  uint32_t number;
  std::string_view release;  ///< The release that introduced it.
};

/// To add a version, add a row here and in docs/versions.md.
inline constexpr ClusterVersion kClusterVersions[] = {
    {1, "0.1.0 preview"}, {2, "0.1.0"}, {3, "0.2.0"}, {4, "0.3.0"},
    {5, "0.4.0"},         {6, "0.5.0"}, {7, "0.6.0"},
};

inline constexpr uint32_t kFirstClusterVersion = kClusterVersions[0].number;
inline constexpr uint32_t kNewestClusterVersion = std::end(kClusterVersions)[-1].number;
/// Below this version, a cluster only replicates, reports its state, and can be repaired.
inline constexpr uint32_t kMinimumServingVersion = 6;
/// A running node takes part only if its binary supports this version.
inline constexpr uint32_t kOldestPeerVersion = kMinimumServingVersion;
/// The last release that works with older nodes. A rolling upgrade of such nodes goes through it.
inline constexpr std::string_view kIntermediateRelease = "0.5.0";

/// `version` must be in the table.
constexpr std::string_view release_of(uint32_t version) {
  return kClusterVersions[version - kFirstClusterVersion].release;
}

}  // namespace multiraft

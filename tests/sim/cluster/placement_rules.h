#pragma once
// The labels of simulated nodes, the placement rules that operators make, and whether a range is
// where its rule wants it. The check does not use the planner's own judgement (placement/fit.h).

#include <cstdint>
#include <set>
#include <string>

#include "base/prng.h"
#include "placement/rule.h"
#include "registry/view.h"
#include "settings.h"

namespace multiraft::sim {

inline constexpr uint64_t kZones = 3;
inline uint64_t zone_of(uint64_t node) { return node % kZones; }
inline std::string zone_name(uint64_t zone) { return "z" + std::to_string(zone); }
/// The zones in which the rule admits a node that is not leaving the cluster.
std::set<uint64_t> zones_for(const registry::RegistryView& view, const placement::Rule& rule,
                             const Settings& settings);

/// Three zones, and one node with a slow disk. Empty in seeds without labels.
std::string labels_of(const Settings& settings, uint64_t node);

/// A rule for some of the clients' keys, with three or more voters. The nodes may be unable to meet
/// it.
placement::Rule draw_rule(Prng& random, const Settings& settings);

/// Empty if the range is placed as its rule demands, as far as the nodes allow. Otherwise the rest
/// of a sentence about the range. `on_probation`: nodes to which placement moves no replica that
/// may as well wait, because they have failed not long ago. After a cancelled move, placement
/// avoids its target for longer than a run lasts.
std::string misplacement(const registry::RegistryView& view, const registry::GroupRecord& range,
                         const Settings& settings, const std::set<NodeId>& on_probation,
                         bool had_cancelled_move);

}  // namespace multiraft::sim

#pragma once
// What the registry still records about a node that a recovery gives up.

#include <algorithm>
#include <vector>

#include "registry/view.h"

namespace multiraft::cluster {

inline bool has_member_on(const registry::RegistryView& view, NodeId node) {
  const std::vector<registry::MemberRecord>& all = view.group(registry::kRegistryGroup)->members;
  return view.group_count_of(node) + view.range_count_of(node) > 0 ||
         std::any_of(all.begin(), all.end(),
                     [&](const registry::MemberRecord& m) { return m.replica.node() == node; });
}

/// True if GiveUpNodes has something left to do about the node.
inline bool has_place(const registry::RegistryView& view, NodeId node) {
  const std::vector<GroupId> groups = view.groups_of(node);
  return view.node(node) || std::any_of(groups.begin(), groups.end(), [&](GroupId id) {
           return view.group(id)->member_on(node) != nullptr;
         });
}

}  // namespace multiraft::cluster

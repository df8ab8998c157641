#include "cluster/lifecycle/registry_lease.h"

#include <algorithm>
#include <functional>

namespace multiraft::cluster {

void LastContacts::keep_only(const std::vector<NodeId>& nodes) {
  std::erase_if(times_,
                [&](const auto& each) { return !std::ranges::binary_search(nodes, each.first); });
}

env::MonotonicTime LastContacts::of_majority(size_t node_count, env::MonotonicTime now) const {
  std::vector<env::MonotonicTime> latest = {now};
  for (const auto& [node, time] : times_) latest.push_back(time);
  std::ranges::sort(latest, std::greater<>());
  return node_count / 2 < latest.size() ? latest[node_count / 2] : env::MonotonicTime{0};
}

}  // namespace multiraft::cluster

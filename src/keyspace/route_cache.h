#pragma once
// Remembers for a moment which nodes have the ranges that are not here.

#include <absl/container/flat_hash_map.h>

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <vector>

#include "base/small_limits.h"
#include "env/clock.h"
#include "service/service.h"

namespace multiraft::keyspace {

/// To learn that a range is not here, and who has it, costs more than to forward the request. An
/// outdated entry is harmless: the node that is asked refuses, and the entry is dropped.
class RouteCache {
 public:
  /// Also the time until a replica that has moved to this node is used. Finding a leader may cost
  /// a round trip, so an entry lasts ten of them longer.
  static constexpr int64_t kLifeNs = env::kSecond;
  static constexpr int kLifeRoundTrips = 10;
  static constexpr size_t kRoutesMax = 4'096;

  /// Null if there is no entry. Valid until the next call.
  const std::vector<service::MemberAddress>* find(GroupId range, env::Clock& clock) {
    const auto found = routes_.find(range.value);
    if (found == routes_.end()) return nullptr;
    if (clock.now() < found->second.expires) return &found->second.members;
    routes_.erase(found);
    return nullptr;
  }
  void add(GroupId range, const std::vector<service::MemberAddress>& members,
           env::MonotonicTime expires) {
    if (routes_.size() >= limit_of("routes", kRoutesMax)) routes_.clear();
    routes_[range.value] = {members, expires};
  }
  /// Puts the leader first, which saves writes a hop.
  void prefer(GroupId range, NodeId leader) {
    const auto found = routes_.find(range.value);
    if (found == routes_.end()) return;
    std::vector<service::MemberAddress>& members = found->second.members;
    const auto place = std::ranges::find(members, leader, &service::MemberAddress::node);
    if (place != members.end()) std::rotate(members.begin(), place, place + 1);
  }
  void forget(GroupId range) { routes_.erase(range.value); }

 private:
  struct Route {
    std::vector<service::MemberAddress> members;
    env::MonotonicTime expires;
  };
  absl::flat_hash_map<uint64_t, Route> routes_;
};

}  // namespace multiraft::keyspace

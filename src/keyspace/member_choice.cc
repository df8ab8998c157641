#include "keyspace/member_choice.h"

#include <algorithm>
#include <utility>

#include "env/clock.h"

namespace multiraft::keyspace {

void MemberChoice::add(const std::vector<service::MemberAddress>& members) {
  waiting_.insert(waiting_.end(), members.rbegin(), members.rend());
}

void MemberChoice::prefer_near(const Peers& peers) {
  int64_t nearest_ns = INT64_MAX / 4;
  for (const service::MemberAddress& member : waiting_) {
    if (const int64_t ns = peers.round_trip_ns(member.node)) nearest_ns = std::min(nearest_ns, ns);
  }
  std::ranges::stable_partition(waiting_, [&](const service::MemberAddress& member) {
    const int64_t ns = peers.round_trip_ns(member.node);
    return ns == 0 || ns > 2 * nearest_ns + env::kMillisecond;
  });
}

std::optional<service::MemberAddress> MemberChoice::next(const Peers& peers) {
  while (!waiting_.empty()) {
    service::MemberAddress member = std::move(waiting_.back());
    waiting_.pop_back();
    const bool was_offered = std::ranges::find(offered_, member.node) != offered_.end();
    if (was_offered || peers.is_silent(member.node)) continue;
    offered_.push_back(member.node);
    return member;
  }
  return std::nullopt;
}

void MemberChoice::clear() {
  waiting_.clear();
  offered_.clear();
}

}  // namespace multiraft::keyspace

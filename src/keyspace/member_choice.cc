#include "keyspace/member_choice.h"

#include <algorithm>
#include <utility>

namespace multiraft::keyspace {

void MemberChoice::add(const std::vector<service::MemberAddress>& members) {
  waiting_.insert(waiting_.end(), members.rbegin(), members.rend());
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

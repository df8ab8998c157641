#include "nodes/node_table.h"

#include <algorithm>
#include <iterator>
#include <utility>

namespace multiraft::nodes {

std::string_view member_state_name(MemberState state) {
  static constexpr std::string_view kNames[] = {"live", "suspect", "dead", "left", "removed"};
  static_assert(std::size(kNames) == static_cast<size_t>(MemberState::kRemoved));
  return kNames[static_cast<size_t>(state) - 1];
}

void NodeTable::set_addresses(NodeId node, std::vector<env::Address> addresses) {
  MutexLock lock(mutex_);
  Addresses& known = addresses_[node.value];
  known.all = std::move(addresses);
  if (known.answered && std::ranges::count(known.all, *known.answered) == 0) known.answered.reset();
}

void NodeTable::answered_at(NodeId node, const env::Address& address) {
  MutexLock lock(mutex_);
  const auto found = addresses_.find(node.value);
  if (found == addresses_.end() || std::ranges::count(found->second.all, address) == 0) return;
  found->second.answered = address;
}

std::optional<env::Address> NodeTable::address(NodeId node) const {
  MutexLock lock(mutex_);
  const auto found = addresses_.find(node.value);
  if (found == addresses_.end()) return std::nullopt;
  return found->second.answered.value_or(found->second.all.front());
}

void NodeTable::set_member(MemberView member) {
  MutexLock lock(mutex_);
  members_[member.node.value] = std::move(member);
}

void NodeTable::erase_member(NodeId node) {
  MutexLock lock(mutex_);
  members_.erase(node.value);
}

std::optional<MemberView> NodeTable::member(NodeId node) const {
  MutexLock lock(mutex_);
  const auto found = members_.find(node.value);
  if (found == members_.end()) return std::nullopt;
  return found->second;
}

std::vector<MemberView> NodeTable::members() const {
  std::vector<MemberView> members;
  {
    MutexLock lock(mutex_);
    members.reserve(members_.size());
    for (const auto& [node, member] : members_) members.push_back(member);
  }
  std::sort(members.begin(), members.end(),
            [](const MemberView& a, const MemberView& b) { return a.node < b.node; });
  return members;
}

void NodeTable::forget(NodeId node) {
  boots_.forget(node);
  contacts_.forget(node);
  versions_.forget(node);
  MutexLock lock(mutex_);
  addresses_.erase(node.value);
}

}  // namespace multiraft::nodes

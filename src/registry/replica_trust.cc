#include "registry/replica_trust.h"

#include <algorithm>

namespace multiraft::registry {

ReplicaTrust trust_in(const RegistryView& view, GroupId group, NodeId node) {
  const GroupRecord* const record = view.group(group);
  if (record == nullptr || !record->differs()) return ReplicaTrust::kTrusted;
  if (record->agreement == Agreement::kNoMajority) return ReplicaTrust::kTied;
  bool is_wrong_here = false;
  bool has_right_copy = false;
  for (const MemberRecord& member : record->members) {
    const bool may_be_wrong = member.differs || member.is_suspect;
    is_wrong_here |= may_be_wrong && member.replica.node() == node;
    has_right_copy |= !may_be_wrong;
  }
  if (!has_right_copy) return ReplicaTrust::kTied;
  return is_wrong_here ? ReplicaTrust::kWrong : ReplicaTrust::kTrusted;
}

bool has_suspects(const GroupRecord& group) {
  return std::ranges::any_of(group.members, &MemberRecord::is_suspect);
}

bool has_suspect_source(const GroupRecord& group) {
  return std::ranges::any_of(group.members,
                             [](const MemberRecord& m) { return m.is_suspect && !m.differs; });
}

void inherit_suspects(const GroupRecord& from, GroupRecord& to) {
  if (!has_suspects(from)) return;
  to.agreement = std::max(to.agreement, from.agreement);
  for (const MemberRecord& source : from.members) {
    for (MemberRecord& heir : to.members) {
      heir.is_suspect |= source.is_suspect && source.replica.node() == heir.replica.node();
    }
  }
}

}  // namespace multiraft::registry

#include "cluster/replication/replication_view.h"

#include <algorithm>
#include <tuple>
#include <utility>

#include "registry/targets.h"

namespace multiraft::cluster {
namespace {

using nodes::Copy;
using nodes::CopyState;

bool still_exists(const Copy& copy) {
  return copy.state != CopyState::kDown && copy.state != CopyState::kLost;
}

/// A missing report is a problem of the node, which health names. It says nothing about the group.
bool may_be_current(const Copy& copy) {
  return copy.state == CopyState::kCurrent || copy.state == CopyState::kUnknown;
}

/// The registry learns of a new voter up to two seconds before the next report shows it.
bool lacks_confirmed_voter(const std::vector<Copy>& copies, const registry::GroupRecord& group) {
  return std::ranges::any_of(group.members, [&](const registry::MemberRecord& member) {
    return member.voter && member.confirmed && !member.leaving &&
           std::ranges::none_of(copies, [&](const Copy& copy) {
             return copy.votes() && copy.node == member.replica.node();
           });
  });
}

/// A replica that moves does its work until its successor is ready, so only the numbers matter.
bool lacks_current_copy(const registry::GroupRecord& group, const GroupReplication& replication) {
  const auto voters = std::ranges::count_if(
      replication.copies, [](const Copy& copy) { return copy.votes() && may_be_current(copy); });
  return static_cast<size_t>(voters) < replication.listed_voters ||
         std::ranges::count_if(replication.copies, may_be_current) <
             std::ranges::count(group.members, false, &registry::MemberRecord::leaving);
}

}  // namespace

int spare_voters(const std::vector<Copy>& copies, CopyFilter counts) {
  const auto spare_in = [&](bool Copy::*half) {
    int voters = 0;
    int counted = 0;
    for (const Copy& copy : copies) {
      if (!(copy.*half)) continue;
      ++voters;
      if (counts(copy)) ++counted;
    }
    return counted - (voters / 2 + 1);
  };
  const int spare = spare_in(&Copy::voter);
  const bool is_joint = std::ranges::any_of(copies, &Copy::outgoing_voter);
  return is_joint ? std::min(spare, spare_in(&Copy::outgoing_voter)) : spare;
}

int GroupReplication::failure_tolerance() const {
  if (!has_leader()) return -1;
  return spare_voters(copies, [](const Copy& copy) { return copy.state == CopyState::kCurrent; });
}

bool operator==(const NodeCondition& a, const NodeCondition& b) {
  const auto facts = [](const NodeCondition& node) {
    return std::tie(node.state, node.disk_low, node.serial_floor, node.replication);
  };
  if (facts(a) != facts(b)) return false;
  if (!a.entry || !b.entry) return a.entry == b.entry;
  return a.entry->report.leaderless == b.entry->report.leaderless &&
         a.entry->report.initial_group == b.entry->report.initial_group;
}

ReplicationView::ReplicationView(const registry::RegistryView& view,
                                 const nodes::ReportTable& reports,
                                 std::function<bool(NodeId)> is_dead)
    : view_(view), reports_(reports), is_dead_(std::move(is_dead)) {}

const NodeCondition& ReplicationView::condition(NodeId node) {
  const auto [found, is_new] = conditions_.try_emplace(node);
  NodeCondition& result = found->second;
  if (!is_new) return result;
  const registry::NodeRecord* record = view_.node(node);
  if (!record || is_dead_(node)) {
    result.state = CopyState::kDown;
    return result;
  }
  result.serial_floor = record->serial_floor;
  result.entry = reports_.find(node);
  if (!result.entry) return result;
  const nodes::SelfReport& report = result.entry->report;
  result.disk_low = report.disk_low;
  // While a worker hangs, the node repeats what it knew before.
  if (!report.worker_stalled) result.replication = result.entry->replication;
  if (report.stopping || report.disk_stalled || report.engine_stalled || report.worker_stalled) {
    result.state = CopyState::kImpaired;
  } else if (result.replication) {
    result.state = CopyState::kCurrent;
  }
  return result;
}

bool ReplicationView::is_unused(const registry::GroupRecord& group) {
  if (group.id != registry::kDefaultGroup || group.store) return false;
  size_t witnesses = 0;
  size_t unknown = 0;  // They may have voted for a write, even if their role is changing.
  for (const registry::MemberRecord& member : group.members) {
    const NodeCondition& node = condition(member.replica.node());
    const nodes::GroupUsage usage =
        node.entry ? node.entry->report.initial_group : nodes::GroupUsage::kUnknown;
    if (usage == nodes::GroupUsage::kUsed) return false;
    const bool is_settled = member.confirmed && !member.leaving;
    if (is_settled && !member.voter) continue;
    if (usage == nodes::GroupUsage::kUnknown || node.entry->report.worker_stalled ||
        member.replica.serial() <= node.serial_floor) {
      ++unknown;
    } else if (is_settled) {
      ++witnesses;
    }
  }
  // Half of the voters include one of every majority, so one of them has each committed write.
  return witnesses > 0 && witnesses >= unknown;
}

GroupReplication ReplicationView::of(const registry::GroupRecord& group) {
  using State = GroupReplication::State;
  GroupReplication result;
  result.listed_voters = registry::listed_voters(group);
  result.wanted_voters = registry::expected_voters(view_, group);

  const std::vector<Copy>* reported = reported_by_leader(group);
  if (reported) {
    result.source = GroupReplication::Source::kLeader;
    result.copies = *reported;
  } else {
    list_members(group, result);
  }
  for (Copy& copy : result.copies) apply_condition(group, copy);

  if (spare_voters(result.copies, still_exists) < 0) {
    result.state = State::kNoQuorum;
  } else if (!reported && !is_reported_as_led(reports_, view_, group).value_or(true)) {
    result.state = State::kNoLeader;
  } else if (reported && spare_voters(*reported, may_be_current) < 0) {
    // Only the leader's opinion counts here: a member that is slow to apply still acknowledges.
    result.state = State::kCannotCommit;
  } else if (lacks_current_copy(group, result)) {
    result.state = State::kMembersBehind;
  } else if (result.listed_voters < result.wanted_voters) {
    result.state = State::kTooFewMembers;
  }
  return result;
}

const std::vector<Copy>* ReplicationView::reported_by_leader(const registry::GroupRecord& group) {
  const std::vector<Copy>* found = nullptr;
  for (const registry::MemberRecord& member : group.members) {
    const auto& report = condition(member.replica.node()).replication;
    const std::vector<Copy>* copies = report ? report->copies_of(group.id) : nullptr;
    if (!copies || copies == found) continue;
    if (found) return nullptr;  // Two nodes claim to lead, so one of the reports is outdated.
    found = copies;
  }
  return found && !lacks_confirmed_voter(*found, group) ? found : nullptr;
}

void ReplicationView::list_members(const registry::GroupRecord& group, GroupReplication& result) {
  for (const registry::MemberRecord& member : group.members) {
    const NodeCondition& node = condition(member.replica.node());
    CopyState state = member.confirmed ? CopyState::kCurrent : CopyState::kBehind;
    if (member.replica.serial() <= node.serial_floor) state = CopyState::kLost;
    // A member that is to leave votes until its removal has been committed.
    result.copies.push_back(
        {member.replica.node(), member.voter && member.confirmed, false, state});
  }
}

/// A leader needs several election timeouts to notice what the node of a member knows at once.
void ReplicationView::apply_condition(const registry::GroupRecord& group, Copy& copy) {
  const NodeCondition& node = condition(copy.node);
  if (node.state == CopyState::kDown) copy.state = node.state;
  if (copy.state != CopyState::kCurrent) return;
  const auto is_on_earlier_disk = [&](const registry::MemberRecord& member) {
    return member.replica.node() == copy.node && member.replica.serial() <= node.serial_floor;
  };
  if (node.state != CopyState::kCurrent) {
    copy.state = node.state;
  } else if (std::ranges::binary_search(node.replication->behind, group.id) ||
             std::ranges::any_of(group.members, is_on_earlier_disk)) {
    copy.state = CopyState::kBehind;
  }
}

std::optional<bool> is_reported_as_led(const nodes::ReportTable& reports,
                                       const registry::RegistryView& view,
                                       const registry::GroupRecord& group) {
  size_t voters = 0;
  size_t with_leader = 0;
  size_t without_leader = 0;
  for (const registry::MemberRecord& member : group.members) {
    if (!member.voter || !member.confirmed) continue;
    ++voters;
    const registry::NodeRecord* node = view.node(member.replica.node());
    // A node with a new disk says nothing of the replicas that were on the old one.
    if (!node || member.replica.serial() <= node->serial_floor) continue;
    const auto entry = reports.find(node->id);
    const std::optional<bool> knows = entry ? entry->report.knows_leader(group.id) : std::nullopt;
    if (knows) ++(*knows ? with_leader : without_leader);
  }
  if (2 * with_leader > voters) return true;
  return without_leader > 0 ? std::optional(false) : std::nullopt;
}

}  // namespace multiraft::cluster

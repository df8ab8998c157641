#include "service/health/group_census.h"

#include <algorithm>
#include <map>
#include <optional>
#include <utility>

#include "registry/single_voter.h"
#include "registry/successors.h"
#include "registry/targets.h"
#include "service/health/names.h"
#include "service/health/voter_census.h"
#include "service/health/zone_census.h"

namespace multiraft::service {
namespace {

using cluster::GroupReplication;

/// The number of places in the sharded keyspace that no range holds.
size_t count_gaps(const registry::RangeMap& ranges) {
  size_t gaps = 0;
  std::string_view next;
  ranges.for_each([&](const registry::RangeEntry& range) {
    gaps += next < range.start ? 1 : 0;
    next = range.end;
  });
  return gaps + (next.empty() ? 0 : 1);
}

void count_group(const GroupReplication& replication, GroupCounts& counts) {
  ++counts.total;
  if (replication.state == GroupReplication::State::kOk) return;
  ++(replication.has_leader() ? counts.under_replicated : counts.leaderless);
}

class CensusTaker {
 public:
  CensusTaker(cluster::ReplicationView& replication, const Zones& zones, NodeId self)
      : replication_(replication), zones_(replication, zones), voters_(replication), self_(self) {}

  GroupCensus run() && {
    replication_.registry().for_each_group([this](const registry::GroupRecord& group) {
      if (!group.is_reserved()) visit(group);
    });
    census_.has_lost_quorum = no_quorum_.count() > 0;
    census_.health.failure_tolerance = static_cast<uint64_t>(std::max(tolerance_.value_or(0), 0));
    census_.health.differing = repairing_.count() + undecided_.count() + disputed_.count();
    report_outages(census_.health.problems);
    report_differences(census_.health.problems);
    report_copies(census_.health.problems);
    report_waiting_changes(census_.health.problems);
    zones_.report(census_.health);
    voters_.report(census_.health.problems);
    return std::move(census_);
  }

 private:
  void visit(const registry::GroupRecord& group) {
    const GroupReplication replication = replication_.of(group);
    const int tolerance = replication.failure_tolerance();
    const bool is_unused = replication_.is_unused(group);
    if (!is_unused) tolerance_ = std::min(tolerance_.value_or(tolerance), tolerance);
    zones_.visit(group, replication);
    if (!is_unused) voters_.visit(group, replication);
    if (group.id != registry::kRegistryGroup) {
      count_group(replication, census_.health.groups);
      note_agreement(group);
    }
    if (group.range) count_group(replication, census_.health.ranges);
    if (replication.has_leader() && replication.source == GroupReplication::Source::kMembers) {
      census_.unreported.push_back(group.id);
    }
    if (std::ranges::any_of(replication.copies, [this](const nodes::Copy& copy) {
          return copy.node == self_ && copy.votes() && copy.state != nodes::CopyState::kCurrent;
        })) {
      ++(replication.has_leader() ? census_.own_behind : census_.own_leaderless);
    }
    if (is_unused && replication.state == GroupReplication::State::kNoQuorum) {
      census_.health.unused_without_quorum.push_back(group.id);
    }
    note_state(group, replication, is_unused);
    note_absent_successor(group);
  }

  /// Why the node cannot take a new replica; empty if it can.
  std::string_view hindrance_of(NodeId id) {
    const cluster::NodeCondition& node = replication_.condition(id);
    if (node.state == nodes::CopyState::kDown || node.state == nodes::CopyState::kImpaired) {
      return copy_state_text(node.state);
    }
    return node.disk_low ? "lacks disk space" : "";
  }

  /// A node that could take over a replica of the range later, if none can do so now.
  NodeId only_hindered_spare(const registry::GroupRecord& range) {
    NodeId hindered;
    for (const registry::NodeRecord& node : replication_.registry().nodes()) {
      if (node.state != registry::NodeState::kMember || range.member_on(node.id)) continue;
      if (hindrance_of(node.id).empty()) return {};
      if (!hindered) hindered = node.id;
    }
    return hindered;
  }

  /// The running removal of the node of one of the group's members; null if there is none.
  const registry::OperationRecord* removal_from(const registry::GroupRecord& group) const {
    const registry::RegistryView& view = replication_.registry();
    for (const registry::MemberRecord& member : group.members) {
      const registry::NodeRecord* node = view.node(member.replica.node());
      if (!node || node->state != registry::NodeState::kLeaving) continue;
      const auto* removal =
          view.operations().of_node(registry::OperationKind::kRemoveNode, node->id);
      if (removal) return removal;
    }
    return nullptr;
  }

  void note_absent_successor(const registry::GroupRecord& group) {
    const registry::RegistryView& view = replication_.registry();
    const std::vector<NodeId> waiting = registry::waiting_voters(view, group);
    const registry::OperationRecord* operation = removal_from(group);
    NodeId absent;
    if (!waiting.empty()) {
      const auto found = std::ranges::find_if(group.members, [this](const auto& member) {
        return registry::is_future_voter(member) && !hindrance_of(member.replica.node()).empty();
      });
      if (found != group.members.end()) absent = found->replica.node();
    } else if (group.range && operation && group.member_on(operation->node)) {
      absent = only_hindered_spare(group);  // Placement begins no move to such a node.
    }
    if (!absent) return;
    awaited_.add_named(group.id, [&] {
      return group_name(group) + " (node " + to_string(absent) + " " +
             std::string(hindrance_of(absent)) + ")";
    });
    // The last step of a removal, which is to leave group 0, cannot be cancelled.
    if (blocked_operation_ || group.id == registry::kRegistryGroup) return;
    // A removal comes first, because placement would only repeat a cancelled move.
    blocked_operation_ = operation ? operation : view.operations().about(group.id, waiting.front());
  }

  void report_waiting_changes(std::vector<Problem>& problems) const {
    std::string advice = "The present voters stay meanwhile. Start or repair that node, ";
    std::string command = kWaitCommand;
    if (blocked_operation_) {
      advice += blocked_operation_->kind == registry::OperationKind::kRemoveNode
                    ? "add another node, or cancel the removal of node " +
                          to_string(blocked_operation_->node)
                    : "or cancel the change";
      command = "multiraftctl operation cancel " + to_string(blocked_operation_->id);
    } else {
      advice += "or add another node, and wait";
    }
    add_problem(
        problems, awaited_,
        {"change_waiting", "changes of members that wait for a new voter", advice, command});
  }

  void note_state(const registry::GroupRecord& group, const GroupReplication& replication,
                  bool is_unused) {
    using State = GroupReplication::State;
    if (replication.state == State::kOk) return;
    // No request fails because of an unused group, so it is no reason for an alarm or a recovery.
    if (!is_unused && !replication.has_leader()) {
      return add_group(replication.state == State::kNoQuorum ? no_quorum_ : no_leader_, group);
    }
    if (replication.listed_voters < replication.wanted_voters) note_shortfall(group, replication);
    if (replication.state == State::kTooFewMembers) return;
    add_group(replication.state == State::kCannotCommit && !is_unused ? blocked_ : lacking_, group);
    for (const nodes::Copy& copy : replication.copies) {
      if (copy.state == nodes::CopyState::kCurrent) continue;
      causes_[copy.node] = std::max(causes_[copy.node], copy.state);
    }
  }

  void note_shortfall(const registry::GroupRecord& group, const GroupReplication& replication) {
    // The registry promotes its learners automatically, as soon as they have caught up.
    if (group.id == registry::kRegistryGroup) {
      if (replication.state == GroupReplication::State::kTooFewMembers) add_group(lacking_, group);
      return;
    }
    if (replication.wanted_voters == 2 && lacks_only_a_learner(group)) {
      return add_group(single_copies_, group);
    }
    if (!group.range && small_groups_.count() == 0) spare_node_ = spare_node_for(group);
    (group.range ? small_ranges_ : small_groups_).add_named(group.id, [&] {
      std::string text = group_name(group) + " with " + std::to_string(replication.listed_voters) +
                         " of " + std::to_string(replication.wanted_voters);
      if (!group.range) return text;
      const placement::RuleSet& rules = replication_.registry().rule_set();
      return text + " under rule " + rules.governing(group.range->start, group.range->end).id;
    });
  }

  /// True if the cluster has two nodes, and placement gives the group no second voter.
  bool lacks_only_a_learner(const registry::GroupRecord& group) const {
    const registry::RegistryView& view = replication_.registry();
    if (!registry::voting_node(view)) return false;
    if (!group.range) return registry::target_voters(view, group) > 2;
    return view.rule_set().governing(group.range->start, group.range->end).voters > 2;
  }

  void note_agreement(const registry::GroupRecord& group) {
    if (group.agreement == registry::Agreement::kMinorityDiffers) {
      const bool is_named = std::ranges::any_of(
          group.members, [](const auto& member) { return member.differs || !member.confirmed; });
      add_group(is_named ? repairing_ : disputed_, group);
    }
    if (group.agreement == registry::Agreement::kNoMajority) add_group(undecided_, group);
    if (group.agreement == registry::Agreement::kUnchecked) ++census_.health.not_compared;
  }

  NodeId spare_node_for(const registry::GroupRecord& group) {
    for (const registry::NodeRecord& node : replication_.registry().nodes()) {
      if (node.state == registry::NodeState::kMember && !group.member_on(node.id) &&
          replication_.condition(node.id).state == nodes::CopyState::kCurrent) {
        return node.id;
      }
    }
    return {};
  }

  void report_outages(std::vector<Problem>& problems) {
    add_problem(problems, no_quorum_,
                {"no_quorum", "groups without a majority of their voters, which are unavailable",
                 "Start the nodes that are down. Only if they or their disks are lost permanently, "
                 "read docs/operate/lost-majority.md and recover",
                 recovery_command(replication_), true});
    add_problem(problems, no_leader_,
                {"no_leader", "groups without a known leader",
                 "An election takes only a moment. If this persists, check that the members can "
                 "reach each other",
                 "multiraftctl group show " + no_leader_.first(), true});
    if (const size_t gaps = count_gaps(replication_.registry().ranges()); gaps > 0) {
      problems.push_back(
          {"keyspace_gaps",
           "gaps in the keyspace, whose keys no range holds: " + std::to_string(gaps),
           "Read \"A range or group without a copy\" in docs/operate/disaster-recovery.md. A "
           "recovery names the gaps and creates empty ranges for them",
           "multiraftctl unsafe recover", true});
    }
  }

  void report_differences(std::vector<Problem>& problems) const {
    const std::string see = "See \"Replicas that differ\" in docs/operate/failures.md. ";
    add_problem(
        problems, undecided_,
        {"replicas_differ", "groups whose replicas differ, without a majority for one state",
         see + "Reads and conditional writes fail. Choose the copy to keep",
         "multiraftctl -g " + undecided_.first() + " member set NODE"});
    add_problem(problems, disputed_,
                {"replicas_differ", "groups whose replicas differed at their last comparison",
                 see + "Requests may fail. Start the members that are down, and wait until the "
                       "replicas are compared again",
                 kWaitCommand});
    add_problem(problems, repairing_,
                {"replicas_differ", "groups with a replica that differs from the majority",
                 see + "Start the members that are down, and wait until the replica is replaced",
                 kWaitCommand});
  }

  void report_copies(std::vector<Problem>& problems) const {
    NameList causes;
    for (const auto& cause : causes_) {
      causes.add_named(cause.first, [&] {
        return "node " + to_string(cause.first) + " " + std::string(copy_state_text(cause.second));
      });
    }
    const std::string because = causes_.empty() ? "" : ", because " + causes.text();
    const std::string advice =
        "Stop no other node. Replicas catch up automatically once their node runs and is "
        "reachable, so wait";
    add_problem(problems, blocked_,
                {"replicas_behind", "groups that cannot commit writes" + because, advice,
                 kWaitCommand, true});
    add_problem(problems, lacking_,
                {"replicas_behind", "groups that lack a member" + because, advice, kWaitCommand});
    add_problem(
        problems, small_groups_,
        {"copies_missing", "groups with fewer voters than they should have",
         spare_node_
             ? "Unless placement does it, add a member to each of them"
             : "Let another node join the cluster, or accept fewer copies by naming the members",
         "multiraftctl -g " + small_groups_.first() +
             (spare_node_ ? " member add " + to_string(spare_node_) : " member set NODES")});
    const bool is_paused = replication_.registry().placement_paused();
    add_problem(
        problems, single_copies_,
        {"copies_missing", "ranges and groups that have a copy on only one of the two nodes",
         is_paused ? "Placement is paused, so resume it"
                   : "Placement adds learners once both nodes are reachable. Start the node "
                     "that is down or remove it, and see what placement is waiting for",
         is_paused ? "multiraftctl placement resume" : "multiraftctl placement status"});
    add_problem(problems, small_ranges_,
                {"copies_missing", "ranges with fewer voters than they should have",
                 is_paused ? "Placement is paused, so resume it"
                           : "Placement adds them. If this persists, see what it is waiting for",
                 is_paused ? "multiraftctl placement resume" : "multiraftctl placement status"});
  }

  static constexpr const char* kWaitCommand = "multiraftctl health --exit-when-healthy";

  cluster::ReplicationView& replication_;
  ZoneCensus zones_;
  VoterCensus voters_;
  const NodeId self_;
  GroupCensus census_;
  std::optional<int> tolerance_;
  NameList no_quorum_;
  NameList no_leader_;
  NameList blocked_;
  NameList lacking_;
  std::map<NodeId, nodes::CopyState> causes_;  ///< The worst copy of each node in those two lists.
  NameList small_groups_;
  NodeId spare_node_;  ///< It could join the first of small_groups_.
  NameList small_ranges_;
  NameList single_copies_;
  NameList awaited_;  ///< Groups whose voters wait for a successor that cannot catch up.
  const registry::OperationRecord* blocked_operation_ = nullptr;  ///< Of the first of them.
  NameList repairing_;
  NameList undecided_;
  NameList disputed_;
};

}  // namespace

GroupCensus take_census(cluster::ReplicationView& replication, const Zones& zones, NodeId self) {
  return CensusTaker(replication, zones, self).run();
}

std::string recovery_command(cluster::ReplicationView& replication) {
  std::string lost;
  for (const registry::NodeRecord& node : replication.registry().nodes()) {
    if (replication.condition(node.id).state != nodes::CopyState::kDown) continue;
    lost += (lost.empty() ? " --lost " : ",") + to_string(node.id);
  }
  return "multiraftctl unsafe recover" + lost;
}

}  // namespace multiraft::service

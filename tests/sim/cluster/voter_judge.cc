#include "voter_judge.h"

#include <algorithm>
#include <iterator>

#include "base/coverage.h"
#include "base/range_groups.h"
#include "registry/command.h"
#include "registry/single_voter.h"
#include "registry/successors.h"
#include "registry/targets.h"

namespace multiraft::sim {
namespace {

/// What the default rule demands. No rule of the simulator demands fewer.
constexpr size_t kVotersOfTheRule = 3;

std::vector<ReplicaId> without(const std::vector<ReplicaId>& all,
                               const std::vector<ReplicaId>& some) {
  std::vector<ReplicaId> rest;
  std::ranges::set_difference(all, some, std::back_inserter(rest));
  return rest;
}

/// True if no successor can relieve this voter: its data is gone, or the successor needs its node.
bool must_go_first(const registry::RegistryView& view, const registry::GroupRecord& group,
                   ReplicaId voter) {
  const registry::NodeRecord* const node = view.node(voter.node());
  if (!node || voter.serial() <= node->serial_floor) return true;
  const registry::MemberRecord* const successor = group.member_on(voter.node());
  return successor && successor->replica != voter && successor->voter;
}

bool lacks_nodes(const registry::RegistryView& view, NodeId joining) {
  const auto staying = std::ranges::count_if(view.nodes(), [&](const registry::NodeRecord& node) {
    return node.state == registry::NodeState::kMember && node.id != joining;
  });
  return static_cast<size_t>(staying) < kVotersOfTheRule;
}

/// The node that this proposal of group 0 adds; 0: none. The cluster was without it until now.
NodeId joining_by(const ProposedChange& proposal) {
  const std::vector<raft::ConfChangeSingle>& changes = proposal.change.changes;
  const bool adds = proposal.group == registry::kRegistryGroup && changes.size() == 1 &&
                    changes[0].op == raft::ConfChangeOp::kAddLearner;
  return adds ? changes[0].replica.node() : NodeId();
}

std::optional<registry::RemoveNode> removal_in(std::string_view bytes) {
  const Result<registry::RegistryCommand> command = registry::decode_command(bytes);
  if (!command) return std::nullopt;
  if (const auto* checked = std::get_if<registry::CheckedCommand>(&*command)) {
    return removal_in(checked->command);
  }
  const auto* removal = std::get_if<registry::RemoveNode>(&*command);
  return removal ? std::optional(*removal) : std::nullopt;
}

bool stays(const registry::RegistryView& view, NodeId id) {
  const registry::NodeRecord* const node = view.node(id);
  return node && node->state == registry::NodeState::kMember;
}

/// Two voters stop when either node fails. The cluster may give a single voter only a successor.
std::string judge_pair(const registry::RegistryView& view, const registry::GroupRecord& group,
                       const std::vector<ReplicaId>& before, const std::vector<ReplicaId>& after) {
  if (before.size() != 1 || after.size() != 2 || registry::listed_voters(group) != 2) return "";
  // In a cluster that has had three voters, operators also change the members of ranges.
  if (!registry::only_registry_voter(view) || group.voters_to_regain == 2) return "";
  if (!group.range && !registry::is_left_to_cluster(group)) return "";
  const bool both_stay = std::ranges::all_of(after, [&](ReplicaId id) {
    const registry::MemberRecord* const member = group.member(id);
    return member && member->voter && !member->leaving && stays(view, id.node());
  });
  if (!both_stay) return "";
  return "INVARIANT 31: group " + to_string(group.id) +
         " goes from one voter to two, which nobody asked for";
}

}  // namespace

VoterJudge::VoterJudge(Machines& machines, Operators& operators)
    : machines_(machines),
      operators_(operators),
      executor_(machines.scheduler(), "voter judge", false,
                std::make_shared<std::vector<env::SimExecutor*>>()) {}

VoterJudge::~VoterJudge() { executor_.halt(); }

// -- Invariant 31.

void VoterJudge::sent(const wire::GroupMessage& sent) {
  const raft::Message& message = sent.message;
  if (message.type == raft::MessageType::kAppResp && !message.reject) {
    Term& term = acknowledged_in_[message.from];
    term = std::max(term, message.term);
  }
  if (message.type == raft::MessageType::kApp || message.type == raft::MessageType::kHeartbeat) {
    note_intent(sent.group, message.from.node());
  }
  if (message.type == raft::MessageType::kApp && sent.group == registry::kRegistryGroup) {
    note_removals(message);
  }
  std::optional<ProposedChange> proposal = proposed_change(sent);
  if (!proposal) return;
  const std::pair position(proposal->term, proposal->index);
  if (position <= last_proposals_[sent.group]) return;
  last_proposals_[sent.group] = position;
  machines_.later(0, [this, proposal = std::move(*proposal)] { ask_leader(proposal); });
}

void VoterJudge::note_intent(GroupId id, NodeId leader) {
  SimNode& node = machines_.node(leader.value);
  if (!node.serves()) return;
  const auto view = node.controller().view();
  const registry::GroupRecord* const group = view->group(id);
  if (!group) return;
  Intent& intent = intents_[id];
  if (const size_t voters = registry::listed_voters(*group); voters != intent.voters) {
    intent.voters_before = intent.voters == 0 ? voters : intent.voters;
    intent.voters = voters;
    intent.changed_at = machines_.now();
  }
  for (const registry::MemberRecord& member : group->members) {
    if (registry::is_future_voter(member)) unconfirmed_.insert(member.replica);
    if (member.confirmed) unconfirmed_.erase(member.replica);
    if (!member.leaving || !member.voter) continue;
    const NodeId former = member.replica.node();
    intent.has_lost_a_node |= !stays(*view, former) && !needs_successor(*view, id, former);
  }
}

/// Only the command tells whether the node answered when its removal was requested.
void VoterJudge::note_removals(const raft::Message& append) {
  SimNode& leader = machines_.node(append.from.node().value);
  if (!leader.serves()) return;
  for (const raft::Entry& entry : append.entries) {
    if (entry.type != raft::EntryType::kNormal || entry.index <= append.commit) continue;
    const std::optional<registry::RemoveNode> removal = removal_in(entry.data.view());
    if (!removal) continue;
    const auto view = leader.controller().view();
    const auto [known, is_first] = removals_.try_emplace(removal->node);
    Spares& spares = known->second;
    if (std::ranges::count(removal->successors, removal->node) == 0) {
      spares.clear();
      continue;
    }
    MR_COVERAGE("sim: removal of a live node checked");
    for (const GroupId id : view->groups_of(removal->node)) {
      if (is_range_group(id) || id == registry::kRegistryGroup) continue;
      std::vector<NodeId>& nodes = spares[id];
      if (is_first) {
        for (const registry::NodeRecord& node : view->nodes()) nodes.push_back(node.id);
      }
      std::erase_if(nodes, [&](NodeId node) {
        return view->group(id)->member_on(node) || view->operations().about(id, node);
      });
    }
  }
}

/// True if the node was alive, and there are enough spare nodes for all nodes that are leaving.
bool VoterJudge::needs_successor(const registry::RegistryView& view, GroupId group,
                                 NodeId removed) const {
  const auto removal = removals_.find(removed);
  if (removal == removals_.end() || !removal->second.contains(group)) return false;
  const auto spares = std::ranges::count_if(removal->second.at(group),
                                            [&](NodeId node) { return stays(view, node); });
  const auto leaving = std::ranges::count_if(view.group(group)->members, [&](const auto& member) {
    return !stays(view, member.replica.node());
  });
  return spares >= leaving;
}

/// A leader proposes a change only when it has applied all earlier ones. So its configuration is
/// the one before the change, until it applies this one.
void VoterJudge::ask_leader(const ProposedChange& proposal) {
  SimNode& leader = machines_.node(proposal.leader.node().value);
  if (!leader.serves()) return;
  // Nodes join one by one while the cluster is founded, which is not a lack.
  if (!operators_.groups().empty())
    lacked_nodes_ |= lacks_nodes(*operators_.view(), joining_by(proposal));
  leader.host().status(proposal.group, executor_,
                       [this, proposal](const Result<host::ReplicaStatus>& status) {
                         if (!status || status->raft.hard_state.term != proposal.term) return;
                         if (status->raft.applied_index >= proposal.index) return;
                         judge(proposal, status->raft.conf_state);
                       });
}

void VoterJudge::judge(const ProposedChange& proposal, const raft::ConfState& before) {
  const Result<raft::ConfState> after = raft::next_conf_state(before, proposal.change);
  SimNode& leader = machines_.node(proposal.leader.node().value);
  if (!after || !leader.serves()) return;
  const auto view = leader.controller().view();
  const registry::GroupRecord* const group = view->group(proposal.group);
  if (!group || after->voters == before.voters) return;
  if (group->range) MR_COVERAGE("sim: change of a range's voters checked");
  if (!group->range) MR_COVERAGE("sim: change of another group's voters checked");
  const std::vector<ReplicaId> newcomers = without(after->voters, before.voters);
  const std::vector<ReplicaId> leavers = without(before.voters, after->voters);
  note_intent(proposal.group, proposal.leader.node());
  machines_.violate(judge_newcomers(proposal, newcomers));
  machines_.violate(judge_leavers(*view, *group, before.voters, after->voters));
  machines_.violate(judge_pair(*view, *group, before.voters, after->voters));
  if (!group->range) return;
  if (newcomers.size() == 1 && leavers.size() == 1 && newcomers[0].node() != leavers[0].node()) {
    under_way_.push_back(
        {proposal.group, leavers[0], newcomers[0], cause_of(*view, leavers[0].node())});
  }
}

std::string VoterJudge::judge_newcomers(const ProposedChange& proposal,
                                        const std::vector<ReplicaId>& newcomers) const {
  for (const ReplicaId id : newcomers) {
    const auto found = acknowledged_in_.find(id);
    if (found != acknowledged_in_.end() && found->second >= proposal.term) continue;
    return "INVARIANT 31: replica " + to_string(id) + " becomes a voter of group " +
           to_string(proposal.group) + ", but has accepted nothing from its leader";
  }
  return "";
}

std::string VoterJudge::judge_leavers(const registry::RegistryView& view,
                                      const registry::GroupRecord& group,
                                      const std::vector<ReplicaId>& before,
                                      const std::vector<ReplicaId>& after) const {
  size_t places = after.size();
  size_t withdrawn = 0;  // Voters whose addition or promotion was cancelled.
  for (const ReplicaId id : without(before, after)) {
    const registry::MemberRecord* const member = group.member(id);
    if (must_go_first(view, group, id)) {
      ++places;
    } else if (member && !member->confirmed &&
               (member->leaving || (!member->voter && unconfirmed_.contains(id)))) {
      ++withdrawn;
    }
  }
  const Intent& intent = intents_.at(group.id);
  const bool is_recent = machines_.now() - intent.changed_at < machines_.settings().election_ns();
  const size_t wanted = is_recent ? std::min(intent.voters, intent.voters_before) : intent.voters;
  const std::string loss = "INVARIANT 31: group " + to_string(group.id) + " goes from " +
                           std::to_string(before.size()) + " voters to " +
                           std::to_string(after.size());
  if (places < std::min(before.size(), wanted)) {
    return loss + ", although the registry wants " + std::to_string(wanted);
  }
  // A group that has not grown yet has two voters for a moment when its only one moves.
  if (intent.voters == 1 && intent.voters_before == 1) return "";
  // The registry itself may be wrong.
  if (places + withdrawn < std::min(before.size(), kVotersOfTheRule) &&
      !was_asked_to_shrink(group.id)) {
    return loss + ", which nobody asked for";
  }
  return "";
}

bool VoterJudge::was_asked_to_shrink(GroupId group) const {
  if (operators_.has_shrunk(group)) return true;
  // A range waits for placement to find a successor, unless the cluster has become too small.
  if (is_range_group(group)) return lacked_nodes_;
  return intents_.at(group).has_lost_a_node;
}

// -- Completed moves.

VoterJudge::Cause VoterJudge::cause_of(const registry::RegistryView& view, NodeId from) const {
  const registry::NodeRecord* const node = view.node(from);
  if (node && node->state == registry::NodeState::kLeaving) return Cause::kDrain;
  return machines_.node(from.value).running() ? Cause::kMove : Cause::kRepair;
}

void VoterJudge::look() {
  if (under_way_.empty()) return;
  const auto view = operators_.view();
  std::erase_if(under_way_, [&](const Replacement& move) {
    const registry::GroupRecord* const range = view->group(move.range);
    const registry::MemberRecord* const to = range ? range->member(move.to) : nullptr;
    const bool has_moved = to && to->confirmed && !range->member(move.from);
    // A drain lasts until its node has left. By then the range may have moved again or merged.
    const bool is_complete =
        move.cause == Cause::kDrain ? !view->node(move.from.node()) : has_moved;
    if (!is_complete) return false;
    if (completed_.insert(move.cause).second) count(move.cause);
    return true;
  });
}

void VoterJudge::count(Cause cause) {
  if (cause == Cause::kMove) MR_COVERAGE("sim: seed with a completed move");
  if (cause == Cause::kRepair) MR_COVERAGE("sim: seed with a completed repair");
  if (cause == Cause::kDrain) MR_COVERAGE("sim: seed with a completed drain");
}

}  // namespace multiraft::sim

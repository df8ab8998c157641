#include "voter_judge.h"

#include <algorithm>
#include <iterator>

#include "base/coverage.h"
#include "base/range_groups.h"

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

size_t voters_wanted(const registry::GroupRecord& range) {
  return static_cast<size_t>(std::ranges::count(registry::places_of(range), registry::Place::kVoter,
                                                &registry::MemberPlace::place));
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
  if (message.type == raft::MessageType::kAppResp && !message.reject &&
      is_range_group(sent.group)) {
    Term& term = acknowledged_in_[message.from];
    term = std::max(term, message.term);
  }
  std::optional<ProposedChange> proposal = proposed_change(sent);
  if (!proposal) return;
  const std::pair position(proposal->term, proposal->index);
  if (position <= last_proposals_[sent.group]) return;
  last_proposals_[sent.group] = position;
  machines_.later(0, [this, proposal = std::move(*proposal)] { ask_leader(proposal); });
}

/// A leader proposes a change only when it has applied all earlier ones. So its configuration is
/// the one before the change, until it applies this one.
void VoterJudge::ask_leader(const ProposedChange& proposal) {
  SimNode& leader = machines_.node(proposal.leader.node().value);
  if (!leader.serves()) return;
  // This runs for group 0 too, so that it sees every node that leaves. Nodes join one by one while
  // the cluster is founded, which is not a lack.
  if (!operators_.groups().empty())
    lacked_nodes_ |= lacks_nodes(*operators_.view(), joining_by(proposal));
  if (!is_range_group(proposal.group)) return;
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
  const registry::GroupRecord* const range = view->group(proposal.group);
  if (!range) return;
  // A change of members begins with a learner. A range that is still growing may pass through more
  // voters than it had or is to have.
  size_t& found = voters_found_.try_emplace(proposal.group, before.voters.size()).first->second;
  if (!without(after->learners, before.learners).empty()) found = voters_wanted(*range);
  found = std::min({found, before.voters.size(), kVotersOfTheRule});
  if (after->voters == before.voters) return;
  MR_COVERAGE("sim: change of a range's voters checked");
  const std::vector<ReplicaId> newcomers = without(after->voters, before.voters);
  const std::vector<ReplicaId> leavers = without(before.voters, after->voters);
  // A node may leave the cluster while a split is under way. Its voter in the offspring never
  // lived.
  const auto has_left = [&](ReplicaId id) { return view->node(id.node()) == nullptr; };
  machines_.violate(judge_newcomers(proposal, newcomers));
  if (after->voters.size() < found && !std::ranges::all_of(leavers, has_left) &&
      !may_shrink(*range, leavers)) {
    machines_.violate("INVARIANT 31: range " + to_string(proposal.group) + " goes from " +
                      std::to_string(found) + " voters to " + std::to_string(after->voters.size()) +
                      ", which nobody asked for");
  }
  found = std::min(found, after->voters.size());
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
    return "INVARIANT 31: replica " + to_string(id) + " becomes a voter of range " +
           to_string(proposal.group) + ", but has accepted nothing from its leader";
  }
  return "";
}

bool VoterJudge::may_shrink(const registry::GroupRecord& range,
                            const std::vector<ReplicaId>& leavers) const {
  if (lacked_nodes_ || operators_.has_shrunk_a_range() || machines_.damaged()) return true;
  // A move was cancelled after its new voter had taken over. That voter has to go, and the replica
  // that should follow it is on the same node, or on one that does not answer.
  const auto unconfirmed =
      std::ranges::count(range.members, false, &registry::MemberRecord::confirmed);
  const bool cancelled_late = unconfirmed > 1 && std::ranges::any_of(leavers, [&](ReplicaId id) {
                                const registry::MemberRecord* const member = range.member(id);
                                return member && !member->confirmed;
                              });
  if (cancelled_late) MR_COVERAGE("sim: range loses a voter after a late cancellation");
  return cancelled_late;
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

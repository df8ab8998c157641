#include "library/public_types.h"

#include <algorithm>
#include <vector>

#include "base/assert.h"
#include "base/sorted_ids.h"
#include "library/reports.h"

namespace multiraft::library {

Outcome proposal_outcome(const Status& status) {
  if (status) return Outcome::kApplied;
  return status.code() == StatusCode::kUnknownOutcome ? Outcome::kUnknown : Outcome::kNotApplied;
}

Role role_of(const raft::RaftStatus& raft) {
  switch (raft.soft_state.role) {
    case raft::Role::kLeader:
      return Role::kLeader;
    case raft::Role::kCandidate:
    case raft::Role::kPreCandidate:
      return Role::kCandidate;
    case raft::Role::kFollower:
      break;
  }
  const std::vector<ReplicaId>& learners = raft.conf_state.learners;
  return std::find(learners.begin(), learners.end(), raft.id) != learners.end() ? Role::kLearner
                                                                                : Role::kFollower;
}

Status status_of(const cluster::ChangeResult& result) {
  if (!result.status) return result.status;
  switch (result.state) {
    case registry::OperationState::kDone:
      return Status::ok();
    case registry::OperationState::kRunning:
      return {StatusCode::kUnknownOutcome,
              "the change continues as operation " + to_string(result.operation)};
    case registry::OperationState::kFailed:
      return {StatusCode::kConflict, "the change has failed"};
    case registry::OperationState::kCancelled:
      return {StatusCode::kConflict, "the change was cancelled"};
  }
  return Status::ok();
}

GroupStatus status_of(GroupId group, const host::ReplicaStatus& replica) {
  GroupStatus status;
  status.group = group;
  status.role = role_of(replica.raft);
  status.leader = replica.raft.soft_state.leader.node();
  status.term = replica.raft.hard_state.term;
  status.first_index = replica.first_index;
  status.last_index = replica.last_index;
  status.commit_index = replica.raft.hard_state.commit;
  status.applied_index = replica.raft.applied_index;
  status.members = members_of(replica.raft.conf_state);
  status.stopped = replica.stopped;
  return status;
}

RecoveryReport report_of(const cluster::RecoveryResult& result) {
  RecoveryReport report;
  for (const cluster::RecoveryPlan::Group& group : result.plan.groups) {
    report.groups.push_back(
        {group.group, group.survivor.node(), group.last_index, contains(result.led, group.group)});
  }
  report.gone = result.plan.gone;
  return report;
}

RebuildReport report_of(const cluster::RebuildResult& result) {
  RebuildReport report;
  for (const registry::KnownGroup& known : result.plan.groups) report.groups.push_back(known.group);
  report.silent = result.silent;
  return report;
}

registry::MemberPlace place_of(const GroupMember& member) {
  return {member.node, member.voter ? registry::Place::kVoter : registry::Place::kLearner};
}

OperationStatus::Kind kind_of(registry::OperationKind kind) {
  using Kind = OperationStatus::Kind;
  if (kind == registry::OperationKind::kChangeMembers) return Kind::kChangeMembers;
  if (kind == registry::OperationKind::kDeleteGroup) return Kind::kDeleteGroup;
  if (kind == registry::OperationKind::kRemoveNode) return Kind::kRemoveNode;
  if (kind == registry::OperationKind::kDrainNode) return Kind::kDrainNode;
  return Kind::kOther;  // The library cannot start it.
}

OperationStatus::State state_of(registry::OperationState state) {
  switch (state) {
    case registry::OperationState::kRunning:
      return OperationStatus::State::kRunning;
    case registry::OperationState::kDone:
      return OperationStatus::State::kDone;
    case registry::OperationState::kFailed:
      return OperationStatus::State::kFailed;
    case registry::OperationState::kCancelled:
      return OperationStatus::State::kCancelled;
  }
  MR_UNREACHABLE("an operation state that does not exist");
}

}  // namespace multiraft::library

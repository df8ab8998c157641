#pragma once
// Translates between the types of a node and those of multiraft/node_host.h.

#include "cluster/controller.h"
#include "multiraft/node_host.h"
#include "raft/raft.h"

namespace multiraft::library {

Outcome proposal_outcome(const Status& status);
Role role_of(const raft::RaftStatus& raft);
Status status_of(const cluster::ChangeResult& result);
GroupStatus status_of(GroupId group, const host::ReplicaStatus& replica);
RecoveryReport report_of(const cluster::RecoveryResult& result);
RebuildReport report_of(const cluster::RebuildResult& result);
registry::MemberPlace place_of(const GroupMember& member);
OperationStatus::Kind kind_of(registry::OperationKind kind);
OperationStatus::State state_of(registry::OperationState state);

}  // namespace multiraft::library

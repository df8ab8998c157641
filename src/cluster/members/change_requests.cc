#include "cluster/members/change_requests.h"

#include <algorithm>
#include <utility>

#include "base/cluster_version.h"
#include "base/coverage.h"
#include "base/feature.h"
#include "base/limits.h"
#include "base/small_limits.h"
#include "base/sorted_ids.h"
#include "cluster/common/roll_call.h"
#include "cluster/members/quorum_check.h"
#include "cluster/recovery/unused_group.h"
#include "registry/node_choice.h"
#include "registry/single_voter.h"
#include "registry/targets.h"

namespace multiraft::cluster {
namespace {

constexpr size_t kRequestsWaitingMax = 4096;
/// The time that group 0 has at least, even if the caller waits less for the operation.
constexpr int64_t kProposalNs = 10 * env::kSecond;

std::string_view reason_of(registry::RegistryCode code) {
  if (code == registry::RegistryCode::kMerging) return "merging";
  if (code == registry::RegistryCode::kPreconditionFailed) return "precondition_failed";
  if (code == registry::RegistryCode::kWrongLocation) return "wrong_location";
  if (code == registry::RegistryCode::kWrongEpoch) return "wrong_epoch";
  if (code == registry::RegistryCode::kWrongHead) return "wrong_head";
  if (code == registry::RegistryCode::kFenceOverlaps) return "fence_overlaps";
  if (code == registry::RegistryCode::kFenceTakenOver) return "fence_taken_over";
  return code == registry::RegistryCode::kInProgress ? "change_in_progress" : "";
}

/// True if the command removes something from `node`, which has now left the cluster. Its copy of
/// the registry may not show the end of the operation.
bool removes(const registry::RegistryCommand& command, NodeId node) {
  if (const auto* removal = std::get_if<registry::RemoveNode>(&command)) {
    return removal->node == node;
  }
  const auto* change = std::get_if<registry::ChangeMembers>(&command);
  return change && std::any_of(change->members.begin(), change->members.end(),
                               [&](const registry::MemberPlace& member) {
                                 return member.node == node &&
                                        member.place == registry::Place::kNone;
                               });
}

/// A voter that has just restarted needs a moment, which is no reason to refuse a change.
env::MonotonicTime lag_deadline(NodeContext& context) {
  return context.now() + std::min(3 * context.timing.election_ns, 3 * env::kSecond);
}

bool lacks_founders(const registry::NewGroup& group) {
  return group.members.empty() && (group.store || group.target_voters != 0);
}

/// Without a target, a group gets as many voters as a range, as soon as the cluster has the nodes.
void add_founders(const registry::RegistryView& view, registry::NodeChooser& chooser,
                  registry::NewGroup& group) {
  if (const registry::GroupRecord* existing = group.group ? view.group(group.group) : nullptr) {
    // The request may be a retry. The registry compares everything else.
    group.members = registry::places_of(*existing);
    group.target_voters = 0;
    return;
  }
  group.is_managed = has_feature(view.cluster_version(), Feature::kGrowingGroups);
  uint32_t wanted = group.target_voters;
  if (wanted == 0) {
    wanted = view.rule_set().governing("", "").voters;
    if (!group.is_managed) wanted = registry::staying_nodes(view, wanted);
  }
  if (const NodeId only = registry::voting_node(view); only && wanted != 2) {
    group.members.push_back({only, registry::Place::kVoter});
  } else {
    const size_t count = std::min<size_t>(wanted, limits::kGroupMembersMax);
    for (const NodeId node : chooser.take_founders(count, group.store.has_value())) {
      group.members.push_back({node, registry::Place::kVoter});
    }
    // The cluster has not grown to three voters yet, because one of its nodes is unavailable.
    const NodeId first = registry::only_registry_voter(view);
    if (wanted > 2 && group.members.size() == 2 &&
        std::ranges::count(group.members, first, &registry::MemberPlace::node) > 0) {
      group.members = {{first, registry::Place::kVoter}};
    }
  }
  group.target_voters = group.members.size() < wanted ? wanted : 0;
}

}  // namespace

ChangeRequests::RequestPtr ChangeRequests::admit(int64_t wait_ns, Done done) {
  auto request = std::make_shared<Request>();
  request->deadline = context_.now() + wait_ns;
  request->done = std::move(done);
  const bool full = waiting_.size() >= limit_of("change requests", kRequestsWaitingMax, 2);
  waiting_.push_back(request);
  if (!full) return request;
  refuse(request, Status(StatusCode::kOverloaded,
                         "too many changes are being made at once; try again after a moment"));
  return nullptr;
}

void ChangeRequests::begin(registry::RegistryCommand command, const ChangeOptions& options,
                           Done done) {
  const RequestPtr request = admit(options.wait_ns, std::move(done));
  if (!request) return;
  request->command = std::move(command);
  request->requester = options.requester;
  const auto set_time = [this](auto& each) {
    if constexpr (requires { each.now_ms; }) each.now_ms = context_.unix_ms();
  };
  std::visit(set_time, request->command);
  if (auto* change = std::get_if<registry::ChangeMembers>(&request->command)) {
    if (!options.force) return judge_members(request, *change);
  } else if (auto* removal = std::get_if<registry::RemoveNode>(&request->command)) {
    call_roll(context_, registered_nodes(*context_.view()), Patience::kElection,
              [this, request, removal, force = options.force](const std::vector<NodeId>& answered) {
                removal->successors = answered;
                if (force) return propose(request);
                judge_removal(request, *removal);
              });
    return;
  } else if (auto* creation = std::get_if<registry::CreateGroups>(&request->command)) {
    creation->created_ms = context_.creation_ms();
    if (std::ranges::any_of(creation->groups, lacks_founders)) return choose_founders(request);
  }
  propose(request);
}

void ChangeRequests::choose_founders(const RequestPtr& request) {
  const auto choose = [this, request](const std::vector<NodeId>& answered) {
    const auto view = context_.view();
    registry::NodeChooser chooser(*view, answered);
    for (registry::NewGroup& group : std::get<registry::CreateGroups>(request->command).groups) {
      if (!lacks_founders(group)) continue;
      add_founders(*view, chooser, group);
      if (!group.members.empty()) continue;
      return refuse(request, Status(StatusCode::kConflict,
                                    "every live node is drained or leaving: undrain a node, or "
                                    "name the members of the group"));
    }
    propose(request);
  };
  // A retry must find the group that its first attempt has created through another node.
  context_.read_barrier([this, request, choose](const Status& fresh) {
    if (!fresh) return refuse(request, fresh);
    call_roll(context_, registered_nodes(*context_.view()), Patience::kElection, choose);
  });
}

void ChangeRequests::judge_members(const RequestPtr& request, registry::ChangeMembers& change) {
  const auto view = context_.view();
  const registry::GroupRecord* group = view->group(change.group);
  if (!group) return propose(request);  // The registry knows best.
  std::vector<NodeId> voters = voters_after(*group, change);
  call_roll(context_, voters, Patience::kElection,
            [this, request, group = change.group, voters](const std::vector<NodeId>& answered) {
              const std::string why = lost_quorum(group, voters, answered, nullptr);
              if (voters.empty()) return propose(request);
              if (why.empty()) {
                const auto check = [group, voters, answered](ReplicationView& replication) {
                  return lost_quorum(group, voters, answered, &replication);
                };
                return propose_unless_behind(request, check, context_.reports,
                                             lag_deadline(context_));
              }
              MR_COVERAGE("meta: change refused that would lose the quorum");
              refuse(request, Status(StatusCode::kConflict, why), "would_lose_quorum");
            });
}

void ChangeRequests::judge_removal(const RequestPtr& request, registry::RemoveNode& removal) {
  const std::shared_ptr<const registry::RegistryView> view = context_.view();
  const auto why_not = [&](GroupId except) {
    std::string why = stuck_without(*view, removal.node, removal.successors, except);
    if (!why.empty()) return why;
    return lost_quorum_without(*view, removal.node, removal.successors, nullptr, except);
  };
  const std::string why = why_not({});
  if (why.empty()) return remove_unless_behind(request, {});
  // Group 1 may be recovered, so another obstacle is the more useful one to report.
  if (const std::string other = why_not(registry::kDefaultGroup); !other.empty()) {
    return refuse(request, Status(StatusCode::kConflict, other), "would_lose_quorum");
  }
  auto decide = [this, request, why](bool is_recovered) {
    if (is_recovered) return remove_unless_behind(request, registry::kDefaultGroup);
    refuse(request, Status(StatusCode::kConflict, why), "would_lose_quorum");
  };
  if (contains(removal.successors, removal.node) ||
      !has_lost_half_of_default_group(*view, removal.successors)) {
    return decide(false);
  }
  recover_unused_default_group(context_, sealer_, removal.successors, std::move(decide));
}

void ChangeRequests::remove_unless_behind(const RequestPtr& request, GroupId except) {
  const auto check = [removal = std::get<registry::RemoveNode>(request->command),
                      except](ReplicationView& replication) {
    return lost_quorum_without(replication.registry(), removal.node, removal.successors,
                               &replication, except);
  };
  propose_unless_behind(request, check, context_.reports, lag_deadline(context_));
}

/// The regular reports can be two seconds old, so only fresh ones can refuse a change.
void ChangeRequests::propose_unless_behind(const RequestPtr& request, LagCheck check,
                                           const nodes::ReportTable* reports,
                                           env::MonotonicTime give_up_at, bool is_last) {
  if (!reports || !request->done) return propose(request);
  const auto view = context_.view();
  ReplicationView replication(*view, *reports, [](NodeId) { return false; });
  const std::string why = check(replication);
  if (why.empty()) return propose(request);
  if (is_last) return refuse(request, Status(StatusCode::kConflict, why), "would_lose_quorum");
  context_.after(context_.timing.heartbeat_ns, [this, request, check, give_up_at] {
    Callback<void(nodes::FreshReports)> retry = [this, request, check,
                                                 give_up_at](const nodes::FreshReports& fresh) {
      propose_unless_behind(request, check, fresh ? fresh.get() : context_.reports, give_up_at,
                            context_.now() >= give_up_at);
    };
    context_.fresh_reports(context_.guard_posted(std::move(retry)));
  });
}

void ChangeRequests::propose(const RequestPtr& request) {
  if (!request->done) return;  // Answered, as the node stops.
  // Version 1 has no operations, but a dead node must be removable, or the version could not rise.
  if (const auto* removal = std::get_if<registry::RemoveNode>(&request->command);
      removal && context_.view()->cluster_version() == kFirstClusterVersion) {
    const NodeId node = removal->node;
    request->command = registry::MarkNodeLeaving{node};
  }
  unless_answered_in(kProposalNs, request, [this](const RequestPtr& late) {
    // After group 0 has answered, the request waits for an operation or for leaders of new groups.
    if (late->operation || late->departing || !late->result.groups.empty()) return;
    refuse(late, Status(StatusCode::kUnknownOutcome,
                        "group 0 did not respond in time; GET /v1/operations shows whether the "
                        "change has begun"));
  });
  context_.propose_for(request->requester, request->command,
                       [this, request](const Outcome& outcome) {
                         if (request->done) answered(request, outcome);
                       });
}

void ChangeRequests::answered(const RequestPtr& request, const Outcome& outcome) {
  if (!outcome) return refuse(request, outcome.status());
  request->result.operation = outcome->operation;
  if (Status status = outcome->status(); !status) {
    // Members of a converted cluster are not confirmed yet, so stuck_without() has not seen this.
    const auto* mark = std::get_if<registry::MarkNodeLeaving>(&request->command);
    if (mark && status.code() == StatusCode::kConflict) {
      status = {StatusCode::kConflict,
                status.message() +
                    ". If it is permanently lost: multiraftctl unsafe recover --lost " +
                    to_string(mark->node)};
    }
    return refuse(request, std::move(status), reason_of(outcome->code));
  }
  for (const registry::NewGroupOutcome& group : outcome->groups) {
    request->result.groups.push_back({group, false});
  }
  if (!request->result.groups.empty()) return await_leaders(request, 0);
  if (const auto* mark = std::get_if<registry::MarkNodeLeaving>(&request->command)) {
    return await_departure(request, mark->node);
  }
  const bool waits =
      outcome->operation && !std::holds_alternative<registry::CancelOperation>(request->command);
  if (!waits) return finish(request);
  request->operation = outcome->operation;
  look(request, *context_.view());
  if (!request->done) return;
  const int64_t left_ns = std::max<int64_t>(request->deadline - context_.now(), 0);
  unless_answered_in(left_ns, request, [this](const RequestPtr& late) { finish(late); });
  if (std::holds_alternative<registry::DeleteGroup>(request->command)) look_for_living(request);
}

/// The caller cannot follow the removal without an operation, so it waits even if it has not asked
/// for that.
void ChangeRequests::await_departure(const RequestPtr& request, NodeId node) {
  if (!context_.view()->node(node)) return finish(request);
  request->departing = node;
  const int64_t left_ns = std::max(request->deadline - context_.now(), kProposalNs);
  unless_answered_in(left_ns, request, [this](const RequestPtr& late) {
    refuse(
        late,
        Status(
            StatusCode::kUnknownOutcome,
            "the removal continues, and multiraftctl node list shows the node until it has left. "
            "If one of its groups has no majority without it, see multiraftctl unsafe recover"));
  });
}

void ChangeRequests::await(registry::OperationId operation, int64_t wait_ns, Done done) {
  const RequestPtr request = admit(wait_ns, std::move(done));
  if (!request) return;
  // Another node may have started it a moment ago.
  context_.read_barrier([this, request, operation](const Status& fresh) {
    if (!request->done) return;
    if (!fresh) return refuse(request, fresh);
    if (!context_.view()->operations().find(operation)) {
      return refuse(request,
                    Status(StatusCode::kNotFound, "there is no operation " + to_string(operation)));
    }
    registry::RegistryOutcome outcome;
    outcome.operation = operation;
    answered(request, outcome);
  });
}

/// Waits for one leader after the other; most groups have one when their turn comes.
void ChangeRequests::await_leaders(const RequestPtr& request, size_t next) {
  std::vector<NewGroupResult>& groups = request->result.groups;
  while (next < groups.size() && groups[next].outcome.code != registry::RegistryCode::kOk) ++next;
  const int64_t left_ns = request->deadline - context_.now();
  if (next == groups.size() || left_ns <= 0) return finish(request);
  leaders_.await_leader(groups[next].outcome.group, left_ns,
                        [this, request, next](const Status& status) {
                          if (!request->done) return;
                          request->result.groups[next].has_leader = status.is_ok();
                          await_leaders(request, next + 1);
                        });
}

void ChangeRequests::look(const RequestPtr& request, const registry::RegistryView& view) {
  const registry::OperationRecord* operation = view.operations().find(request->operation);
  if (!operation) {
    // The view may be older than the operation. If it is not, the operation ended long ago.
    if (view.version().value < request->operation.value) {
      request->result.state = registry::OperationState::kRunning;
      return;
    }
    request->result.state = registry::OperationState::kDone;
    return finish(request);
  }
  request->result.state = operation->state;
  if (operation->is_running()) return;
  if (operation->state != registry::OperationState::kDone) {
    request->result.status =
        Status(StatusCode::kConflict,
               operation->state == registry::OperationState::kCancelled
                   ? "operation " + to_string(operation->id) + " was cancelled"
                   : "operation " + to_string(operation->id) + " failed: " + operation->detail);
  }
  finish(request);
}

void ChangeRequests::on_registry(const registry::RegistryView& view) {
  const std::vector<RequestPtr> waiting = waiting_;
  for (const RequestPtr& request : waiting) {
    if (request->operation) look(request, view);
    if (request->departing && !view.node(request->departing)) finish(request);
  }
}

void ChangeRequests::look_for_living(const RequestPtr& request) {
  context_.after(context_.timing.election_ns, [this, request] {
    if (!request->done) return;
    const GroupId group = std::get<registry::DeleteGroup>(request->command).group;
    std::vector<NodeId> nodes;
    const auto view = context_.view();
    for (const registry::RemainingReplica& replica : view->remaining()) {
      if (replica.group == group) nodes.push_back(replica.replica.node());
    }
    call_roll(context_, nodes, Patience::kHeartbeats,
              [this, request, nodes](const std::vector<NodeId>& answered) {
                if (!request->done) return;
                const auto lives = [&](NodeId node) { return contains(answered, node); };
                if (nodes.empty() || std::any_of(nodes.begin(), nodes.end(), lives))
                  return look_for_living(request);
                MR_COVERAGE("meta: group deleted while a member is dead");
                request->result.state = registry::OperationState::kDone;
                finish(request);
              });
  });
}

void ChangeRequests::on_removed() {
  const std::vector<RequestPtr> waiting = waiting_;
  for (const RequestPtr& request : waiting) {
    if (request->departing == context_.self) finish(request);
    if (!request->operation) continue;
    if (removes(request->command, context_.self))
      request->result.state = registry::OperationState::kDone;
    finish(request);
  }
}

void ChangeRequests::refuse(const RequestPtr& request, Status status, std::string_view reason) {
  request->result.status = std::move(status);
  request->result.reason = reason;
  finish(request);
}

/// The timer must not keep the request, whose command can have megabytes, after its answer.
void ChangeRequests::unless_answered_in(int64_t delay_ns, const RequestPtr& request,
                                        Callback<void(const RequestPtr&)> then) {
  context_.after(delay_ns, [weak = std::weak_ptr(request), then = std::move(then)]() mutable {
    if (const RequestPtr late = weak.lock(); late && late->done) then(late);
  });
}

void ChangeRequests::finish(const RequestPtr& request) {
  if (std::erase(waiting_, request) == 0) return;
  std::exchange(request->done, nullptr)(std::move(request->result));
}

void ChangeRequests::fail_all(const Status& status) {
  while (!waiting_.empty()) refuse(RequestPtr(waiting_.back()), status);
}

}  // namespace multiraft::cluster

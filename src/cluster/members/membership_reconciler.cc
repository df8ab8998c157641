#include "cluster/members/membership_reconciler.h"

#include <algorithm>
#include <map>
#include <string_view>
#include <utility>

#include "base/coverage.h"
#include "base/feature.h"
#include "base/small_limits.h"
#include "cluster/common/local_range.h"
#include "cluster/common/roll_call.h"
#include "cluster/members/former_leader.h"
#include "cluster/members/leader_fitness.h"
#include "registry/successors.h"

namespace multiraft::cluster {
namespace {

/// Groups processed at the same time. A node that leads thousands changes a few at a time.
constexpr size_t kParallelMax = 32;
/// The time that a member of a store gets to finish its calls before it is removed.
constexpr int64_t kStoreHandoverNs = env::kSecond;

bool leads(const registry::RegistryView& view, const host::ReplicaStatus& status) {
  return status.raft.soft_state.role == raft::Role::kLeader &&
         !leads_former_group(view, status.group, status.raft.id, status.raft.conf_state);
}

/// True if this replica has founded a range alone and is still its only member. The first range of
/// a cluster does not count while it has its first version, because it replaces no lost range.
bool may_be_refilling(const registry::GroupRecord& record, const raft::RaftStatus& raft) {
  return record.range && record.range->version > 1 && record.founders.size() == 1 &&
         raft.conf_state.voters == record.founders && raft.conf_state.learners.empty();
}

std::map<NodeId, std::string_view> zones_of(const registry::RegistryView& view,
                                            const registry::GroupRecord& record) {
  std::map<NodeId, std::string_view> zones;
  for (const registry::MemberRecord& member : record.members) {
    const registry::NodeRecord* node = view.node(member.replica.node());
    if (!node) continue;
    const std::string_view zone = node->labels.value(placement::kZoneLabel);
    if (!zone.empty()) zones.emplace(node->id, zone);
  }
  return zones;
}

/// The next step for this registry record and this status of the replica.
Step step_for(const registry::RegistryView& view, const registry::GroupRecord& record,
              const host::ReplicaStatus& status, std::optional<std::vector<NodeId>> answered) {
  const raft::RaftStatus& raft = status.raft;
  GroupFacts facts;
  facts.group = record.id;
  facts.zones = zones_of(view, record);
  facts.together = view.operations().brings_voters_together(record.id);
  for (const registry::MemberRecord& member : record.members) {
    if (registry::may_stay_after_cancellation(view, record, member))
      facts.may_stay.push_back(member.replica);
    if (is_drained(view, member.replica.node())) facts.drained.push_back(member.replica);
    if (registry::is_lost(view, member.replica)) facts.lost.push_back(member.replica);
  }
  facts.answered = std::move(answered);
  facts.leader = raft.id;
  facts.conf = raft.conf_state;
  facts.last_index = status.last_index;
  facts.paused_successors = status.paused_successors;
  facts.members = raft.members;
  return next_step(record.members, facts);
}

std::string text_of(ReplicaId replica) {
  return " node " + to_string(replica.node()) + " replica " + std::to_string(replica.serial());
}

std::string text_of(GroupId group, const Step& step) {
  std::string text = "group " + to_string(group) + ": " + std::string(step_name(step.kind));
  if (step.changes.empty()) return text + text_of(step.replica);
  for (const raft::ConfChangeSingle& single : step.changes) {
    text += single.op == raft::ConfChangeOp::kAddVoter     ? ", promote"
            : single.op == raft::ConfChangeOp::kAddLearner ? ", demote"
                                                           : ", remove";
    text += text_of(single.replica);
  }
  return text;
}

}  // namespace

// -- Scheduling.

void MembershipReconciler::enqueue(GroupId group) {
  auto [entry, fresh] = work_.try_emplace(group, context_.timing);
  GroupWork& work = entry->second;
  if (!fresh) {
    if (work.state == GroupWork::State::kRunning) work.again = true;
    if (work.state != GroupWork::State::kPaused) return;
    work.state = GroupWork::State::kQueued;
  }
  queue_.push_back(group);
  pump();
}

void MembershipReconciler::pump() {
  while (running_ < limit_of("membership changes", kParallelMax) && !queue_.empty()) {
    const GroupId group = queue_.front();
    queue_.pop_front();
    work_.at(group).state = GroupWork::State::kRunning;
    ++running_;
    context_.replica_status(group, [this, group](const Result<host::ReplicaStatus>& status) {
      first_look(group, status);
    });
  }
}

void MembershipReconciler::finish(GroupId group, Next next) {
  --running_;
  GroupWork& work = work_.at(group);
  if (std::exchange(work.again, false) && (next == Next::kDone || next == Next::kWait)) {
    next = Next::kAtOnce;
  }
  switch (next) {
    case Next::kDone:
      work_.erase(group);
      break;
    case Next::kAtOnce:
      work.backoff.reset();
      work.waits = 0;
      work.state = GroupWork::State::kQueued;
      queue_.push_back(group);
      break;
    case Next::kWait:
      // Check soon while a learner may be catching up, and rarely while waiting for a dead node.
      // The pause must differ from the election timeout; see RegistryVoters::tick().
      work.backoff.reset();
      pause(group, work,
            context_.timing.heartbeat_ns * std::min<int64_t>(1 + work.waits++ / 16, 7));
      break;
    case Next::kRetry:
      pause(group, work, work.backoff.next_ns(context_.random));
      break;
    case Next::kElection:
      pause(group, work, context_.timing.election_ns);
      break;
  }
  pump();
}

void MembershipReconciler::pause(GroupId group, GroupWork& work, int64_t delay_ns) {
  work.state = GroupWork::State::kPaused;
  work.pause = next_pause_++;
  context_.after(delay_ns, [this, group, pause = work.pause] {
    const auto found = work_.find(group);
    if (found == work_.end() || found->second.pause != pause) return;
    if (found->second.state == GroupWork::State::kPaused) enqueue(group);
  });
}

// -- One step of one group.

void MembershipReconciler::first_look(GroupId group, const Result<host::ReplicaStatus>& status) {
  const std::shared_ptr<const registry::RegistryView> view = context_.view();
  const registry::GroupRecord* record = view->group(group);
  // enqueue() is called again when the node becomes leader or the record changes.
  if (!status || !leads(*view, *status) || !record) return finish(group, Next::kDone);
  const bool choose = group == registry::kRegistryGroup &&
                      registry_voters_.choose(*record, status->raft, {}).has_value();
  if (!choose) {
    const Step step = step_for(*view, *record, *status, {});
    if (step.kind == StepKind::kNothing) return finish(group, Next::kDone);
    if (step.kind == StepKind::kWait) return finish(group, Next::kWait);
  }
  const Term term = status->raft.hard_state.term;
  context_.read_barrier([this, group, term](const Status& fresh) {
    if (!fresh) return finish(group, Next::kRetry);
    confirm_term(group, term);
  });
}

/// A linearizable read shows that all entries of earlier terms are applied here. So a member that
/// an earlier leader wanted to add cannot appear after its removal was confirmed.
void MembershipReconciler::confirm_term(GroupId group, Term term) {
  context_.confirm_leader(group, [this, group, term](const host::ReadPermit& permit) {
    if (!permit.status) return finish(group, Next::kRetry);
    second_look(group, term, {});
  });
}

void MembershipReconciler::second_look(GroupId group, Term term, Answered answered) {
  context_.replica_status(group, [this, group, term, answered = std::move(answered)](
                                     const Result<host::ReplicaStatus>& status) {
    const std::shared_ptr<const registry::RegistryView> view = context_.view();
    const registry::GroupRecord* record = view->group(group);
    if (!status || !leads(*view, *status) || !record) return finish(group, Next::kDone);
    if (status->raft.hard_state.term != term) {
      MR_COVERAGE("meta: leadership changed while the registry was read");
      return finish(group, Next::kRetry);
    }
    if (group == registry::kRegistryGroup) {
      if (auto voters = registry_voters_.choose(*record, status->raft, answered)) {
        if (!answered) return ask_members(group, term, status->raft.conf_state);
        return set_registry_voters(std::move(*voters));
      }
    }
    // If a member were removed before the registry lists it, its node would never learn of that.
    const raft::ConfState& conf = status->raft.conf_state;
    for (const auto* ids : {&conf.voters, &conf.learners}) {
      for (const ReplicaId id : *ids) {
        if (!view->is_unlisted(*record, id)) continue;
        return report(group, registry::MemberConfirmed{group, id, ids == &conf.voters});
      }
    }
    const Step step = step_for(*view, *record, *status, answered);
    if (changes_voters(step) && !answered) {
      return ask_members(group, term, status->raft.conf_state);
    }
    if (answered && waits_for_clients(*view, group, step, *answered)) {
      return finish(group, Next::kWait);
    }
    if (step.kind != StepKind::kAddLearner || !may_be_refilling(*record, status->raft)) {
      return take(group, term, step);
    }
    // Another leader would lack the remnant, and would claim the keys before all are loaded.
    read_local_range(context_, group, [this, group, term, step](const Result<LocalRange>& local) {
      if (!local || local->descriptor.is_unclaimed()) return finish(group, Next::kWait);
      take(group, term, step);
    });
  });
}

/// A member of a store responds to a write when it has applied it, which it cannot do after its
/// removal. It drains its connections when it sees that it is leaving, and that takes a moment.
bool MembershipReconciler::waits_for_clients(const registry::RegistryView& view, GroupId group,
                                             const Step& step,
                                             const std::vector<NodeId>& answered) {
  if (view.store(group) == nullptr) return false;
  const auto removes_port = [&](const raft::ConfChangeSingle& single) {
    const registry::NodeRecord* node = view.node(single.replica.node());
    return single.op == raft::ConfChangeOp::kRemove && node && !node->etcd_host.empty() &&
           std::ranges::count(answered, node->id) > 0;
  };
  if (std::ranges::none_of(change_for(step).changes, removes_port)) return false;
  std::optional<env::MonotonicTime>& removal_at = work_.at(group).removal_at;
  if (!removal_at) removal_at = context_.now() + kStoreHandoverNs;
  if (context_.now() < *removal_at) return true;
  removal_at.reset();
  return false;
}

void MembershipReconciler::ask_members(GroupId group, Term term, const raft::ConfState& conf) {
  std::vector<NodeId> nodes;
  for (const auto* ids : {&conf.voters, &conf.learners}) {
    for (ReplicaId id : *ids) nodes.push_back(id.node());
  }
  call_roll(context_, std::move(nodes), Patience::kHeartbeats,
            [this, group, term](std::vector<NodeId> answered) {
              second_look(group, term, std::move(answered));
            });
}

void MembershipReconciler::set_registry_voters(std::vector<ReplicaId> voters) {
  std::string text = "the voters of group 0 are to be on nodes";
  for (ReplicaId voter : voters) text += " " + to_string(voter.node());
  context_.log(raft::LogLevel::kInfo, text);
  report(registry::kRegistryGroup, registry::SetRegistryVoters{std::move(voters)});
}

void MembershipReconciler::take(GroupId group, Term term, const Step& step) {
  switch (step.kind) {
    case StepKind::kNothing:
      return finish(group, Next::kDone);
    case StepKind::kWait:
      return finish(group, Next::kWait);
    case StepKind::kConfirmRemoved:
      return confirm_removed(group, step.replica);
    case StepKind::kSettle:
      return settle(group, step.replica);
    case StepKind::kConfirmMoved:
      return confirm_moved(group, step);
    case StepKind::kTransfer:
      context_.log(raft::LogLevel::kInfo, text_of(group, step));
      context_.host.transfer_leadership(group, step.replica);
      return finish(group, Next::kElection);
    case StepKind::kAddLearner:
    case StepKind::kPromote:
    case StepKind::kRemove:
    case StepKind::kDemote:
    case StepKind::kChangeVoters:
      return change(group, term, step);
  }
}

void MembershipReconciler::change(GroupId group, Term term, const Step& step) {
  context_.log(raft::LogLevel::kInfo, text_of(group, step));
  context_.host.change_membership(
      group, term, change_for(step), context_.executor,
      context_.guard_posted<Status>([this, group](const Status& status) {
        if (!status) {
          context_.log(raft::LogLevel::kInfo,
                       "group " + to_string(group) + ": change of members: " + status.to_string());
        }
        finish(group, status ? Next::kAtOnce : Next::kRetry);
      }));
}

/// The removed replica may be needed until the others durably know of its removal: after a restart
/// they might still count it in a quorum (trap 26). Committing one entry with the new configuration
/// guarantees that they know.
void MembershipReconciler::confirm_removed(GroupId group, ReplicaId replica) {
  report_after_barrier(group, registry::ReplicaRemoved{group, replica});
}

void MembershipReconciler::confirm_moved(GroupId group, const Step& step) {
  // In an older cluster, the predecessor is reported in the next step.
  if (!has_feature(context_.view()->cluster_version(), Feature::kKeptVoters)) {
    return settle(group, step.replica);
  }
  report_after_barrier(
      group, registry::VoteMoved{group, step.predecessor, step.replica, step.is_demotion});
}

void MembershipReconciler::report_after_barrier(GroupId group,
                                                const registry::RegistryCommand& command) {
  context_.host.barrier(group, context_.executor,
                        context_.guard_posted<Status>([this, group, command](const Status& status) {
                          if (!status) return finish(group, Next::kRetry);
                          report(group, command);
                        }));
}

void MembershipReconciler::settle(GroupId group, ReplicaId replica) {
  const std::shared_ptr<const registry::RegistryView> view = context_.view();
  const registry::GroupRecord* record = view->group(group);
  const registry::MemberRecord* member = record ? record->member(replica) : nullptr;
  if (!member) return finish(group, Next::kRetry);
  const registry::MemberConfirmed command{group, replica, member->voter};
  // lossless_survivor() assumes that no majority still counts by the configuration before.
  if (group == registry::kDefaultGroup) return report_after_barrier(group, command);
  report(group, command);
}

void MembershipReconciler::report(GroupId group, const registry::RegistryCommand& command) {
  context_.execute(command, [this, group](const Status& status) {
    finish(group, status ? Next::kAtOnce : Next::kRetry);
  });
}

}  // namespace multiraft::cluster

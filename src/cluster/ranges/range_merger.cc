#include "cluster/ranges/range_merger.h"

#include <algorithm>
#include <memory>
#include <utility>
#include <vector>

#include "base/coverage.h"
#include "base/feature.h"
#include "base/range_groups.h"
#include "base/sorted_ids.h"
#include "cluster/common/ask.h"
#include "cluster/common/local_range.h"
#include "cluster/common/roll_call.h"
#include "kv/command.h"
#include "kv/range_merge.h"

namespace multiraft::cluster {
namespace {

/// Clients of the frozen range wait while its neighbour's leader pauses.
constexpr int64_t kMergeLookNs = 5 * env::kMillisecond;
/// In election timeouts: how long a leader waits for all members.
constexpr int64_t kPatience = 5;
/// In election timeouts: how often a node checks that it can still finish its merges.
constexpr int64_t kLinkCheckInterval = 2;

std::vector<ReplicaId> voters_and_learners(const raft::ConfState& members) {
  std::vector<ReplicaId> all = members.voters;
  for (const ReplicaId id : members.learners) insert_id(all, id);
  return all;
}

std::string pair_text(const kv::MergeStep& step) {
  return "ranges " + to_string(step.left) + " and " + to_string(step.right);
}

}  // namespace

void RangeMerger::step(GroupId range, const MergeDuty& duty, const RangeFacts& facts, Again again) {
  const kv::MergeStep& merge = duty.step;
  if (facts.descriptor.frozen) {  // Perhaps by an earlier leader.
    meter_.begin_pause(*context_.view(), merge.right, merge.right_version, context_.now());
  }
  merging_.insert(range);
  switch (duty.kind) {
    case MergeDuty::Kind::kWait:
      return again(context_.timing.heartbeat_ns);
    case MergeDuty::Kind::kFreeze:
      return freeze(merge, facts, std::move(again));
    case MergeDuty::Kind::kThaw:
      return propose(merge.right, facts.term, kv::CommandKind::kThaw, merge, std::move(again));
    case MergeDuty::Kind::kReportThawed:
      return report(registry::RangeThawed{merge.right, merge.right_version}, {}, std::move(again));
    case MergeDuty::Kind::kResume:
      // Usually only this node's copy of the registry is behind, and the command is refused.
      return report(
          registry::ResumeMerge{merge.left, merge.right, merge.left_version, merge.right_version},
          "the registry had lost the merge of " + pair_text(merge) + ": the merge continues",
          std::move(again));
    case MergeDuty::Kind::kRaiseVersion:
      return propose(merge.left, facts.term, kv::CommandKind::kCancelMerge, merge,
                     std::move(again));
    case MergeDuty::Kind::kDecide:
      return decide(merge, facts, std::move(again));
    case MergeDuty::Kind::kReportAbsorbed:
      return report_decision(merge, /*absorbed=*/true,
                             [this, range = merge.left, start = facts.descriptor.start,
                              again = std::move(again)](int64_t pause_ns) mutable {
                               const bool keeps_long = has_feature(
                                   context_.view()->cluster_version(), Feature::kLongRetention);
                               // A pause means that the report has failed, and will be retried.
                               if (pause_ns == 0) sweep(range, kv::encode_sweep(start, keeps_long));
                               again(pause_ns);
                             });
    case MergeDuty::Kind::kReportCancelled:
      return report_decision(merge, /*absorbed=*/false, std::move(again));
  }
}

/// A merge ends only through the registry, and its keys stay frozen until then. If this node has
/// lost its link to the registry's leader, a member that still has one continues the merge.
void RangeMerger::watch_registry_link() {
  context_.after(kLinkCheckInterval * context_.timing.election_ns, [this] {
    if (context_.registry_state.leader) return watch_registry_link();
    context_.visit_replicas(
        [this](const host::ReplicaStatus& each) {
          if (is_range_group(each.group) && !context_.registry_state.leader) {
            hand_over_merge_of(each.group);
          }
        },
        [this] { watch_registry_link(); });
  });
}

void RangeMerger::hand_over_merge_of(GroupId range) {
  if (merging_.contains(range)) hand_over(range);
  // A merge that began after the link was lost shows here only in the log of its right range.
  read_local_range(context_, range, [this](const Result<LocalRange>& local) {
    if (!local) return;
    const auto& frozen = local->descriptor.frozen;
    if (frozen && !merging_.contains(frozen->into)) hand_over(frozen->into);
  });
}

void RangeMerger::hand_over(GroupId range) {
  context_.replica_status(range, [this, range](const Result<host::ReplicaStatus>& status) {
    if (!status || status->raft.soft_state.role != raft::Role::kLeader) return;
    look_for_successor(range, status->raft.conf_state.voters);
  });
}

void RangeMerger::look_for_successor(GroupId range, const std::vector<ReplicaId>& voters) {
  const auto is_found = std::make_shared<bool>(false);
  for (const ReplicaId voter : voters) {
    if (voter.node() == context_.self) continue;
    ask_if_led(context_, {voter.node()}, registry::kRegistryGroup,
               [this, range, voter, is_found](bool is_led) {
                 if (!is_led || context_.registry_state.leader || std::exchange(*is_found, true))
                   return;
                 MR_COVERAGE("cluster: a merge moves to a member that reaches the registry");
                 context_.log(raft::LogLevel::kWarn,
                              "this node cannot reach the registry's leader, so node " +
                                  to_string(voter.node()) + " takes over range " +
                                  to_string(range) + " and its merge");
                 context_.host.transfer_leadership(range, voter);
               });
  }
}

RangeMerger::Attempt& RangeMerger::attempt_of(GroupId range, const kv::MergeStep& step) {
  Attempt& attempt = attempts_[range];
  if (attempt.step != step) {
    attempt = {step, context_.now() + kPatience * context_.timing.election_ns,
               std::make_shared<PinCheck>(context_, step, history_bytes_max_)};
  }
  return attempt;
}

/// If the pins forbid the merge, the left range will cancel it. This one keeps serving meanwhile.
void RangeMerger::freeze(const kv::MergeStep& step, const RangeFacts& facts, Again again) {
  const Attempt& attempt = attempt_of(step.right, step);
  attempt.pins->run(attempt.deadline,
                    [this, step, facts, again = std::move(again)](const Status& fit) mutable {
                      if (!fit) return again(context_.timing.heartbeat_ns);
                      freeze_if_all_answer(step, facts, std::move(again));
                    });
}

/// Without all members the merge will be cancelled too.
void RangeMerger::freeze_if_all_answer(const kv::MergeStep& step, const RangeFacts& facts,
                                       Again again) {
  const std::vector<NodeId> nodes = nodes_of(voters_and_learners(facts.members));
  call_roll(context_, nodes, Patience::kHeartbeats,
            [this, step, facts, nodes,
             again = std::move(again)](const std::vector<NodeId>& answered) mutable {
              if (!std::ranges::includes(answered, nodes)) {
                MR_COVERAGE("cluster: a range does not freeze without all its members");
                return again(context_.timing.heartbeat_ns);
              }
              flush_hints_.send(facts.members, [this, step, term = facts.term,
                                                again = std::move(again)]() mutable {
                propose(step.right, term, kv::CommandKind::kFreeze, step, std::move(again));
              });
            });
}

void RangeMerger::decide(const kv::MergeStep& step, const RangeFacts& facts, Again again) {
  if (context_.now() >= attempt_of(step.left, step).deadline) {
    MR_COVERAGE("cluster: a merge is cancelled");
    return propose(step.left, facts.term, kv::CommandKind::kCancelMerge, step, std::move(again));
  }
  check_merge(
      step, facts, [this, step, facts, again = std::move(again)](const Status& ready) mutable {
        if (ready) {
          kv::MergeStep absorb = step;
          absorb.voters = voters_and_learners(facts.members);
          return propose(step.left, facts.term, kv::CommandKind::kAbsorb, absorb, std::move(again));
        }
        Attempt& waiting = attempts_.at(step.left);
        waiting.obstacle = ready.message();
        if (ready.code() == StatusCode::kConflict)
          waiting.deadline = context_.now();  // It will not pass.
        // A merge that goes well is decided within an election timeout.
        const bool is_fresh =
            waiting.deadline - context_.now() > (kPatience - 1) * context_.timing.election_ns;
        again(is_fresh ? kMergeLookNs : context_.timing.heartbeat_ns);
      });
}

/// The first check of the pins ends a hopeless merge at once, and does most of the reading before
/// the right range freezes. Only the second one sees all rows that the right range has saved.
void RangeMerger::check_merge(const kv::MergeStep& step, const RangeFacts& facts,
                              Callback<void(Status)> done) {
  Attempt& attempt = attempts_.at(step.left);
  auto check_last = [this, left = step.left, done = std::move(done)](const Status& ready) mutable {
    if (!ready) return done(ready);
    const Attempt& same = attempts_.at(left);
    same.pins->run(same.deadline, std::move(done));
  };
  if (std::exchange(attempt.has_begun, true)) {
    return ask_members(step, facts, std::move(check_last));
  }
  attempt.pins->run(attempt.deadline, [this, step, facts, check_last = std::move(check_last)](
                                          const Status& fit) mutable {
    if (!fit) return check_last(fit);
    ask_members(step, facts, std::move(check_last));
  });
}

/// Every member, not a majority: each applies the kAbsorb with the rows on its own node.
void RangeMerger::ask_members(const kv::MergeStep& step, const RangeFacts& facts,
                              Callback<void(Status)> done) {
  const raft::ConfState& members = facts.members;
  const std::vector<ReplicaId> asked = voters_and_learners(members);
  // Only the single voter of a cluster of two nodes has a lasting learner.
  if ((!members.learners.empty() && asked.size() > 2) || !members.voters_outgoing.empty()) {
    return done(Status(StatusCode::kUnavailable, "the members of the left range are changing"));
  }
  const auto ask_one = [&](NodeId node, Callback<void(Status)> answer) {
    const ReplicaId member = *std::ranges::find(asked, node, &ReplicaId::node);
    const MergeReadyQuery query{member, step.left, step.right, step.left_version,
                                step.right_version};
    if (node == context_.self) return get_ready(query, std::move(answer));
    ask_node(context_, node, query, context_.timing.election_ns,
             [answer = std::move(answer)](const auto& ready) mutable { answer(ready.status()); });
  };
  ask_all<Status>(
      nodes_of(asked), ask_one, [done = std::move(done)](const Answers<Status>& all) mutable {
        // The last refusal is reported: a silent node says more than those that wait for it.
        Status status;
        for (const auto& [node, ready] : all) {
          if (ready) continue;
          status = {ready.code(), "node " + to_string(node) + " was not ready: " + ready.message()};
        }
        done(std::move(status));
      });
}

void RangeMerger::get_ready(const MergeReadyQuery& query, Callback<void(Status)> done) {
  // Checked last: the frozen replica is only kept from a destruction that begins afterwards.
  auto answer = [this, query, frozen = replicas_.hosted(query.right),
                 done = std::move(done)](const Status& status) mutable {
    if (!status) return done(status);
    if (replicas_.stays(query.left, query.member) && replicas_.stays(query.right, frozen))
      return done(status);
    done(Status(StatusCode::kUnavailable, "one of its replicas is being replaced"));
  };
  judge_states(query,
               [this, right = query.right, answer = std::move(answer)](const Status& fit) mutable {
                 if (!fit) return answer(fit);
                 context_.host.persist(right, context_.timing.election_ns, context_.executor,
                                       context_.guard_posted<Status>(std::move(answer)));
               });
}

void RangeMerger::judge_states(const MergeReadyQuery& query, Callback<void(Status)> done) {
  const kv::MergeStep step{query.left, query.right, query.left_version, query.right_version};
  read_local_range(context_, step.left,
                   [this, step, done = std::move(done)](const Result<LocalRange>& left) mutable {
                     if (!left) return done(left.status());
                     read_local_range(context_, step.right,
                                      [step, left = *left, done = std::move(done)](
                                          const Result<LocalRange>& right) mutable {
                                        if (!right) return done(right.status());
                                        done(judge_readiness(step, left.descriptor, left.extents,
                                                             right->descriptor, right->extents));
                                      });
                   });
}

void RangeMerger::propose(GroupId range, Term term, kv::CommandKind kind, const kv::MergeStep& step,
                          Again again) {
  SharedBytes command = kv::encode_merge_step(kind, step);
  if (kind == kv::CommandKind::kAbsorb) {
    SharedBytes keeping = kv::encode_keeping_absorb(step);
    if (kv::version_needed(keeping) <= context_.view()->cluster_version()) command = keeping;
  }
  context_.host.propose_admin(
      range, term, std::move(command), context_.executor,
      context_.guard_posted<host::WriteResult>(
          [this, kind, step, proposed = context_.now(),
           again = std::move(again)](const host::WriteResult& result) mutable {
            const bool applied = result.status && result.result.code == 0;
            if (applied) measure(kind, step, proposed);
            again(applied ? 0 : context_.timing.heartbeat_ns);
          }));
}

// Only writes displace idempotency keys before their time, and the range that absorbs the empty
// ranges of a queue gets none. If a sweep fails, the one after the next merge does its work.
void RangeMerger::sweep(GroupId range, const SharedBytes& command) {
  if (kv::version_needed(command) > context_.view()->cluster_version()) return;
  auto swept = [this, range, command](const host::WriteResult& result) {
    if (result.status && result.result.code == 0) sweep(range, command);
  };
  context_.host.write(range, command, context_.executor,
                      context_.guard_posted<host::WriteResult>(std::move(swept)));
}

void RangeMerger::measure(kv::CommandKind applied, const kv::MergeStep& step,
                          env::MonotonicTime proposed) {
  if (applied == kv::CommandKind::kFreeze) {
    return meter_.begin_pause(*context_.view(), step.right, step.right_version, proposed);
  }
  // A step with a single range only raises the version of that range.
  if (applied != kv::CommandKind::kThaw && step.left != step.right) {
    meter_.count_decision(applied == kv::CommandKind::kAbsorb);
  }
}

void RangeMerger::report_decision(const kv::MergeStep& step, bool absorbed, Again again) {
  if (absorbed) {
    return report(registry::MergeDecided{step.left, step.left_version, true},
                  pair_text(step) + " were merged", std::move(again));
  }
  const auto attempt = attempts_.find(step.left);
  const bool is_known = attempt != attempts_.end() && !attempt->second.obstacle.empty();
  const std::string why =
      is_known ? attempt->second.obstacle : "not all members were ready in time";
  report(registry::MergeDecided{step.left, step.left_version, false, why},
         pair_text(step) + " are not merged: " + why, std::move(again));
}

void RangeMerger::report(const registry::RegistryCommand& command, std::string event, Again again) {
  context_.execute(command, [this, event = std::move(event),
                             again = std::move(again)](const Status& status) mutable {
    if (!status) return again(context_.timing.heartbeat_ns);
    if (!event.empty()) context_.log(raft::LogLevel::kInfo, event);
    // Otherwise the next look could find the same duty in this node's copy of the registry.
    context_.read_barrier([again = std::move(again)](const Status&) mutable { again(0); });
  });
}

}  // namespace multiraft::cluster

// A recovery works in rounds, because each step may bring to light more to do: the log of a
// survivor can contain a split, whose new range has lost its majority too.
//
//   roll call -> group 0 -> [ reports -> plan -> commands ] ... -> every group serves
//
// All state is in the registry, so a request that was interrupted can simply be repeated.

#include "cluster/recovery/group_recovery.h"

#include <algorithm>
#include <iterator>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <utility>

#include "base/assert.h"
#include "base/checked_state.h"
#include "base/coverage.h"
#include "base/feature.h"
#include "base/range_groups.h"
#include "base/sorted_ids.h"
#include "cluster/common/roll_call.h"
#include "cluster/recovery/command_queue.h"
#include "cluster/recovery/missed_merges.h"
#include "cluster/recovery/node_places.h"
#include "cluster/recovery/registry_recovery.h"
#include "cluster/recovery/remnants.h"
#include "cluster/recovery/serving_check.h"
#include "cluster/recovery/survey.h"

namespace multiraft::cluster {
namespace {

/// Groups per command: a registry may know a hundred thousand groups.
constexpr size_t kGroupsAtOnce = 1'000;

/// How long a round waits for takeovers or reads, so that one group cannot hold up the others.
constexpr int64_t kRoundElections = 4;

bool recovers_ranges(const RecoveryPlan& plan) {
  return std::ranges::any_of(plan.groups,
                             [](const auto& each) { return is_range_group(each.group); });
}

/// One request of an operator.
class RecoveryRun : public std::enable_shared_from_this<RecoveryRun> {
 public:
  RecoveryRun(NodeContext& context, Remnants& remnants, RestoreNow restore, RecoveryRequest request,
              Callback<void(RecoveryResult)> done)
      : context_(context),
        remnants_(remnants),
        restore_(std::move(restore)),
        request_(std::move(request)),
        deadline_(context.now() + request_.wait_ns),
        done_(std::move(done)) {}

  void start();

 private:
  using View = std::shared_ptr<const registry::RegistryView>;

  /// A run waits for one callback at a time, so the step says which one comes next.
  enum class Step : uint8_t {
    kCallingRoll,
    kRecoveringRegistry,
    // -- A round.
    kSurveying,
    kConfirmingSurvey,  ///< A linearizable read shows whether the survey is still valid.
    kPlanning,
    kLearningGroups,  ///< It registers the groups that only the replicas know.
    kCatchingUp,      ///< A replica seems to have missed a merge, but may only be lagging.
    kUndoingMerge,
    kProposing,
    kProbing,  ///< It finds out which groups serve.
    kPausing,
    kDone,
  };
  /// What has happened to the registry since the last plan.
  enum class Progress : uint8_t {
    kNone,
    kCommandAccepted,
    kGroupsLearned,  ///< This is tried once per plan, because the registry may reject it.
  };

  void check_nodes(const std::vector<NodeId>& live);
  void spare_replacements(const registry::RegistryView& view);
  void begin_round();
  void confirm_survey(Survey survey);
  void on_survey();
  void take_back(MissedMerge missed);
  void follow_plan(const registry::RegistryView& view);
  CommandQueue commands_for(const registry::RegistryView& view);
  void add_takeovers(const registry::RegistryView& view, CommandQueue& commands);
  void add_replacements(CommandQueue& commands);
  void propose_each(CommandQueue commands);
  void on_accepted(const registry::RegistryCommand& command);
  void on_rejected(const registry::RegistryCommand& command, const std::string& why,
                   CommandQueue& commands);
  GroupHolders groups_to_probe(const registry::RegistryView& view) const;
  void check_serving(const registry::RegistryView& view);
  void end_round(env::MonotonicTime patience_ends);
  void end_round() { end_round(context_.now() + kRoundElections * context_.timing.election_ns); }
  std::vector<GroupId> unavailable_groups(const registry::RegistryView& view) const;
  void time_out();
  bool is_at_rest(const registry::RegistryView& view) const;
  bool can_give_up() const {
    return has_feature(context_.view()->cluster_version(), Feature::kRecoveryRemovals);
  }
  bool removes() const { return request_.remove_lost && can_give_up(); }
  void finish() {
    step_.finish(Step::kDone);
    for (const auto& each : recovered_) result_.plan.groups.push_back(each.second);
    result_.led.assign(serving_.begin(), serving_.end());
    done_(std::move(result_));
  }
  void refuse(Status status, std::string_view reason) {
    result_.status = std::move(status);
    result_.reason = reason;
    finish();
  }

  NodeContext& context_;
  Remnants& remnants_;
  const RestoreNow restore_;
  RecoveryRequest request_;
  std::map<NodeId, StateDirId> lost_directories_;  ///< As the first round found them.
  const env::MonotonicTime deadline_;
  Callback<void(RecoveryResult)> done_;
  RecoveryResult result_;
  CheckedState<Step> step_{Step::kCallingRoll};
  std::vector<NodeId> live_;
  bool is_needed_ = false;                ///< Something has lost its majority.
  std::optional<MissedMerge> suspected_;  ///< A replica of it has caught up before this round.
  std::map<GroupId, RecoveryPlan::Group> recovered_;
  std::set<GroupId> serving_;
  std::set<GroupId> awaited_;  ///< The log has said that their recovery waits.
  // -- The current round.
  Survey survey_;
  RecoveryPlan plan_;
  Progress progress_ = Progress::kNone;
  bool is_keyspace_whole_ = false;  ///< The plan has found no gap.
};

void RecoveryRun::start() {
  const View view = context_.view();
  if (view->empty()) {
    return refuse({StatusCode::kUnavailable, "this node has no copy of the registry yet"},
                  "registry_lost");
  }
  call_roll(
      context_, registered_nodes(*view), Patience::kElection,
      [self = shared_from_this()](const std::vector<NodeId>& live) { self->check_nodes(live); });
}

void RecoveryRun::check_nodes(const std::vector<NodeId>& live) {
  step_.advance({Step::kCallingRoll}, Step::kRecoveringRegistry);
  live_ = live;
  std::vector<NodeId> lost_and_live;
  std::set_intersection(live.begin(), live.end(), request_.lost.begin(), request_.lost.end(),
                        std::back_inserter(lost_and_live));
  if (!lost_and_live.empty()) {
    MR_COVERAGE("meta: recovery refused over a node that lives");
    return refuse({StatusCode::kConflict, nodes_text(lost_and_live) +
                                              " responded just now: nothing is lost there. A node "
                                              "that has got a new disk need not be named"},
                  "node_is_live");
  }
  const View view = context_.view();
  for (const NodeId node : request_.lost) {
    if (view->empty() || view->node(node) || has_member_on(*view, node)) continue;
    return refuse(
        {StatusCode::kNotFound,
         "node " + to_string(node) +
             " is not in the cluster. If an earlier recovery has removed it, leave it out"},
        "no_such_node");
  }
  recover_registry(context_, restore_, request_, live_,
                   [self = shared_from_this()](const RegistryRecoveryResult& registry) {
                     if (!registry.status) return self->refuse(registry.status, registry.reason);
                     self->result_.plan.registry_survivor = registry.survivor;
                     self->is_needed_ = registry.survivor != NodeId() || self->request_.resume;
                     self->begin_round();
                   });
}

/// A run continues after its client has gone. By then the operator may have started a new node with
/// the id of a lost one, and that node must not be given up too.
void RecoveryRun::spare_replacements(const registry::RegistryView& view) {
  if (view.empty()) return;
  std::erase_if(request_.lost, [&](NodeId id) {
    const registry::NodeRecord* node = view.node(id);
    const auto lost = lost_directories_.try_emplace(id, node ? node->uuid : StateDirId()).first;
    return node && node->uuid != lost->second;
  });
}

void RecoveryRun::begin_round() {
  step_.advance({Step::kRecoveringRegistry, Step::kConfirmingSurvey, Step::kLearningGroups,
                 Step::kCatchingUp, Step::kUndoingMerge, Step::kPausing},
                Step::kSurveying);
  const View view = context_.view();
  spare_replacements(*view);
  // This node's copy of the registry may have lacked some nodes at the roll call.
  std::vector<NodeId> nodes = registered_nodes(*view);
  std::erase_if(nodes, [&](NodeId node) {
    return contains(request_.lost, node) ||
           (!contains(live_, node) && context_.host.is_silent(context_.host.worker_of({}), node));
  });
  if (nodes.empty()) return refuse({StatusCode::kUnavailable, "the registry is changing"}, {});
  take_survey(
      context_, remnants_, view, std::move(nodes), request_.dry_run,
      [self = shared_from_this()](Survey survey) { self->confirm_survey(std::move(survey)); });
}

void RecoveryRun::confirm_survey(Survey survey) {
  step_.advance({Step::kSurveying}, Step::kConfirmingSurvey);
  survey_ = std::move(survey);
  live_ = survey_.answered;
  const auto is_live = [this](NodeId node) { return contains(live_, node); };
  MR_ASSERT_MSG(std::ranges::none_of(request_.lost, is_live), "a lost node was surveyed");
  if (request_.dry_run) return on_survey();
  context_.read_barrier([self = shared_from_this()](const Status& fresh) {
    if (!fresh) return self->refuse(fresh, {});
    if (is_outdated(self->survey_, *self->context_.view())) return self->begin_round();
    self->on_survey();
  });
}

void RecoveryRun::on_survey() {
  step_.advance({Step::kConfirmingSurvey}, Step::kPlanning);
  const View view = survey_.view;
  // A registry that was created again may lack the last groups and splits.
  if (!request_.dry_run && view->restorations() > 0 && progress_ != Progress::kGroupsLearned) {
    if (RebuildPlan missing = plan_rebuild(*view, survey_.reports); !missing.groups.empty()) {
      step_.advance({Step::kPlanning}, Step::kLearningGroups);
      progress_ = Progress::kGroupsLearned;
      // A leader may have reported the same meanwhile. The next reports show what is left.
      return propose_all(context_, request_.requester,
                         {registry::LearnGroups{std::move(missing.groups)}},
                         [self = shared_from_this()](const Status&) { self->begin_round(); });
    }
  }
  // A dry run cannot register those groups, which may need a recovery.
  if (request_.dry_run && view->restorations() > 0)
    is_needed_ |= !plan_rebuild(*view, survey_.reports).groups.empty();
  progress_ = Progress::kNone;
  plan_ = plan_recovery(*view, request_.lost, live_, survey_.reports, survey_.remnants);
  // The log of a survivor may still contain the merge, so takeovers come first.
  if (!recovers_ranges(plan_) && plan_.silent.empty()) {
    std::vector<MissedMerge> missed = find_missed_merges(*view, survey_.reports);
    if (request_.dry_run) {
      is_needed_ |= !missed.empty();
    } else if (!missed.empty()) {
      return take_back(std::move(missed.front()));
    }
  }
  follow_plan(*view);
}

void RecoveryRun::take_back(MissedMerge missed) {
  MR_ASSERT(!request_.dry_run);
  if (context_.now() >= deadline_) return time_out();
  const auto self = shared_from_this();
  const std::optional<MissedMerge> before = std::exchange(suspected_, std::nullopt);
  if (!before || !before->is_same(missed)) {
    step_.advance({Step::kPlanning}, Step::kCatchingUp);
    return catch_up_replica(context_, missed, [self, missed](bool has_caught_up) {
      if (has_caught_up) self->suspected_ = missed;
      self->context_.after(has_caught_up ? 0 : self->context_.timing.heartbeat_ns,
                           [self] { self->begin_round(); });
    });
  }
  step_.advance({Step::kPlanning}, Step::kUndoingMerge);
  context_.log(raft::LogLevel::kWarn,
               "range " + to_string(missed.range) + " has missed a merge, which is being undone");
  is_needed_ = true;
  propose_all(context_, request_.requester, {std::move(missed.undoing)},
              [self](const Status& status) {
                if (!status) return self->refuse(status, {});
                self->begin_round();
              });
}

void RecoveryRun::follow_plan(const registry::RegistryView& view) {
  if (!plan_.silent.empty()) return refuse(silence_of(plan_.silent), "node_is_silent");
  is_keyspace_whole_ = plan_.gaps.empty();
  // Nodes that keep their places may return with the only copies. A dry run shows what is at stake.
  const bool may_return = !request_.remove_lost && !request_.lost.empty() && !request_.dry_run;
  if (!can_give_up() || may_return) plan_.gaps.clear();
  const bool is_under_way = is_recovery_under_way(view, live_);
  is_needed_ |= is_under_way || !plan_.groups.empty() || !plan_.gone.empty() || !plan_.gaps.empty();
  if (!is_needed_) {
    return refuse({StatusCode::kConflict,
                   "each group has a majority of its members on nodes that are not lost: nothing "
                   "needs to be recovered. multiraftctl node remove takes a dead node out of the "
                   "cluster"},
                  "quorum_holds");
  }
  if (removes()) result_.plan.removed = request_.lost;
  if (request_.dry_run) {
    plan_.registry_survivor = result_.plan.registry_survivor;
    plan_.removed = result_.plan.removed;
    result_.plan = std::move(plan_);
    return finish();
  }
  CommandQueue commands = commands_for(view);
  if (commands.empty()) return check_serving(view);
  step_.advance({Step::kPlanning}, Step::kProposing);
  propose_each(std::move(commands));
}

CommandQueue RecoveryRun::commands_for(const registry::RegistryView& view) {
  MR_ASSERT(!request_.dry_run);
  MR_ASSERT_MSG(is_needed_, "a cluster with all its majorities is changed");
  MR_ASSERT_MSG(plan_.silent.empty(), "a silent node may have a newer copy");
  CommandQueue commands;
  const std::vector<NodeId>& lost = request_.lost;
  // First, so that the recovered groups get no new members on these nodes.
  if (removes() &&
      std::any_of(lost.begin(), lost.end(), [&](NodeId node) { return has_place(view, node); })) {
    context_.log(raft::LogLevel::kWarn, "an operator gave up " + nodes_text(lost));
    commands.emplace_back(registry::GiveUpNodes{lost, live_});
  }
  add_takeovers(view, commands);
  // Until all survivors have applied their logs, a range without a copy may still get one.
  if (!recovers_ranges(plan_) && !is_recovery_under_way(view, live_, /*only_ranges=*/true)) {
    add_replacements(commands);
  }
  return commands;
}

void RecoveryRun::add_takeovers(const registry::RegistryView& view, CommandQueue& commands) {
  const bool can_keep = has_feature(view.cluster_version(), Feature::kSingleTakeovers);
  registry::RecoverGroups command;
  for (const RecoveryPlan::Group& group : plan_.groups) {
    serving_.erase(group.group);
    if (group.is_provisional) {
      if (!awaited_.insert(group.group).second) continue;
      context_.log(raft::LogLevel::kWarn,
                   "the recovery of group " + to_string(group.group) +
                       " waits for a replica that is installing a snapshot. If this lasts, free "
                       "disk space on the surviving nodes. Restart them only as a last resort, "
                       "because that can discard the snapshot");
      continue;
    }
    const bool keeps = can_keep && !view.group(group.group)->takeover;
    const bool fits = command.survivors.size() < kGroupsAtOnce && command.keeps_takeovers == keeps;
    if (!fits && !command.survivors.empty()) commands.emplace_back(std::exchange(command, {}));
    command.keeps_takeovers = keeps;
    command.survivors.push_back({group.group, group.survivor});
  }
  if (!command.survivors.empty()) commands.emplace_back(std::move(command));
}

void RecoveryRun::add_replacements(CommandQueue& commands) {
  MR_ASSERT_MSG(!recovers_ranges(plan_), "the log of a survivor may still have these keys");
  for (const GroupId group : plan_.gone) {
    if (!contains(result_.plan.gone, group)) {
      context_.log(raft::LogLevel::kWarn, "no replica is left of group " + to_string(group));
      insert_id(result_.plan.gone, group);
    }
    if (!is_range_group(group) && removes()) {
      commands.emplace_back(registry::DeleteGroup{group, context_.unix_ms()});
    }
  }
  const size_t ready = survey_.knows_remnants ? std::min(plan_.gaps_ready, plan_.gaps.size()) : 0;
  for (size_t i = 0; i < ready; ++i) {
    commands.emplace_back(command_for_gap(*survey_.view, plan_, i, context_.unix_ms()));
  }
}

/// If the registry rejects a command, the others are still proposed, and the next round plans
/// again.
void RecoveryRun::propose_each(CommandQueue commands) {
  step_.expect({Step::kProposing});
  const auto self = shared_from_this();
  if (commands.empty()) {
    return context_.read_barrier([self](const Status& fresh) {
      if (!fresh) return self->refuse(fresh, {});
      if (self->progress_ == Progress::kCommandAccepted) return self->end_round();
      self->check_serving(*self->context_.view());
    });
  }
  const registry::RegistryCommand command = std::move(commands.front());
  commands.pop_front();
  auto next = [self, command, rest = std::move(commands)](const Outcome& outcome) mutable {
    if (!outcome) return self->refuse(outcome.status(), {});
    if (outcome->is_ok()) {
      self->on_accepted(command);
    } else if (std::holds_alternative<registry::GiveUpNodes>(command) ||
               outcome->code == registry::RegistryCode::kDenied) {
      return self->refuse(outcome->status(), {});
    } else {
      self->on_rejected(command, outcome->text, rest);
    }
    self->propose_each(std::move(rest));
  };
  context_.propose_for(request_.requester, command, std::move(next));
}

void RecoveryRun::on_accepted(const registry::RegistryCommand& command) {
  progress_ = Progress::kCommandAccepted;
  if (const auto* gap = std::get_if<registry::FillGap>(&command)) {
    result_.plan.gaps.push_back(*gap);
    if (plan_.refilled.contains(gap->start)) result_.plan.refilled.insert(gap->start);
  } else if (const auto* batch = std::get_if<registry::RecoverGroups>(&command)) {
    for (const registry::RemainingReplica& survivor : batch->survivors) {
      const auto planned =
          std::ranges::lower_bound(plan_.groups, survivor.group, {}, &RecoveryPlan::Group::group);
      MR_ASSERT(planned != plan_.groups.end());
      const RecoveryPlan::Group& group = *planned;
      MR_ASSERT_MSG(group.survivor == survivor.replica, "the plan has changed within a round");
      MR_ASSERT(!group.is_provisional);
      context_.log(raft::LogLevel::kWarn,
                   "group " + to_string(group.group) + " is recovered from node " +
                       to_string(group.survivor.node()) + ", whose log ends at index " +
                       to_string(group.last_index) + ". An operator gave up " +
                       nodes_text(group.lost));
      recovered_[group.group] = group;
    }
  }
}

void RecoveryRun::on_rejected(const registry::RegistryCommand& command, const std::string& why,
                              CommandQueue& commands) {
  const auto* batch = std::get_if<registry::RecoverGroups>(&command);
  if (!batch || batch->survivors.size() == 1) {
    return context_.log(raft::LogLevel::kWarn, "a step of the recovery will be retried: " + why);
  }
  // One group is enough to make the registry reject the whole batch.
  for (const registry::RemainingReplica& survivor : batch->survivors) {
    commands.emplace_front(registry::RecoverGroups{{survivor}, batch->keeps_takeovers});
  }
}

GroupHolders RecoveryRun::groups_to_probe(const registry::RegistryView& view) const {
  // A range first has to claim its keys, thaw, or drop the keys of other ranges. It keeps those
  // while they have no other copy, so then its version stays behind.
  const bool awaits_versions = can_give_up() && is_keyspace_whole_;
  GroupHolders holders;
  for (const ReplicaReport& report : survey_.reports) {
    const registry::GroupRecord* group = view.group(report.group);
    if (!group || group->takeover || serving_.contains(group->id)) continue;
    if (report.voters.empty() || view.is_removed(group->id, report.replica)) continue;
    if (const auto& range = group->range) {
      if (awaits_versions ? is_behind(report, range->version, range->end) : report.version == 0)
        continue;
    }
    holders[group->id].push_back(report.replica.node());
  }
  return holders;
}

void RecoveryRun::check_serving(const registry::RegistryView& view) {
  step_.advance({Step::kPlanning, Step::kProposing}, Step::kProbing);
  const int64_t election_ns = context_.timing.election_ns;
  const int64_t timeout_ns =
      std::clamp(deadline_ - context_.now(), election_ns / 2, kRoundElections * election_ns);
  const bool is_last =
      plan_.groups.empty() && plan_.gaps.empty() && survey_.knows_remnants && is_at_rest(view);
  find_serving(context_, groups_to_probe(view), timeout_ns,
               [self = shared_from_this(), is_last](std::set<GroupId> serving) {
                 self->serving_.merge(serving);
                 const View now = self->context_.view();
                 if (is_last && !now->empty() && self->unavailable_groups(*now).empty())
                   return self->finish();
                 self->end_round();
               });
}

void RecoveryRun::end_round(env::MonotonicTime patience_ends) {
  step_.advance({Step::kProposing, Step::kProbing, Step::kPausing}, Step::kPausing);
  if (context_.now() >= deadline_) return time_out();
  context_.after(context_.timing.heartbeat_ns, [self = shared_from_this(), patience_ends] {
    const View view = self->context_.view();
    const bool waits =
        self->context_.now() < patience_ends && is_recovery_under_way(*view, self->live_);
    if (waits || view->empty()) return self->end_round(patience_ends);
    self->begin_round();
  });
}

std::vector<GroupId> RecoveryRun::unavailable_groups(const registry::RegistryView& view) const {
  std::vector<GroupId> ids;
  for (const registry::GroupRecord* group : view.groups()) {
    if (group->id == registry::kRegistryGroup || group->is_reserved()) continue;
    if (!serving_.contains(group->id) && !contains(plan_.gone, group->id)) ids.push_back(group->id);
  }
  return ids;
}

void RecoveryRun::time_out() {
  step_.expect({Step::kPlanning, Step::kPausing});
  result_.plan.is_complete = false;
  result_.plan.unavailable = unavailable_groups(*context_.view());
  finish();
}

bool RecoveryRun::is_at_rest(const registry::RegistryView& view) const {
  const std::vector<NodeId>& removed = result_.plan.removed;
  return !is_recovery_under_way(view, live_) &&
         std::none_of(removed.begin(), removed.end(),
                      [&](NodeId node) { return has_member_on(view, node); });
}

}  // namespace

void begin_recovery(NodeContext& context, Remnants& remnants, RestoreNow restore,
                    RecoveryRequest request, Callback<void(RecoveryResult)> done) {
  std::vector<NodeId>& lost = request.lost;
  std::sort(lost.begin(), lost.end());
  lost.erase(std::unique(lost.begin(), lost.end()), lost.end());
  std::make_shared<RecoveryRun>(context, remnants, std::move(restore), std::move(request),
                                std::move(done))
      ->start();
}

}  // namespace multiraft::cluster

// A recovery works in rounds, because each step may bring to light more to do: the log of a
// survivor can contain a split, whose new range has lost its majority too.
//
//   roll call -> group 0 -> [ reports -> plan -> commands -> leaders -> registry at rest ] ...
//
// All state is in the registry, so a request that was interrupted can simply be repeated.

#include "cluster/recovery/group_recovery.h"

#include <algorithm>
#include <deque>
#include <iterator>
#include <memory>
#include <optional>
#include <string>
#include <utility>

#include "base/coverage.h"
#include "base/range_groups.h"
#include "base/sorted_ids.h"
#include "cluster/common/roll_call.h"
#include "cluster/recovery/missed_merges.h"
#include "cluster/recovery/registry_recovery.h"

namespace multiraft::cluster {
namespace {

/// Groups per command: a registry may know a hundred thousand groups.
constexpr size_t kGroupsAtOnce = 1'000;

using CommandQueue = std::deque<registry::RegistryCommand>;

/// One after the other, up to the first that fails. If none does, the view then shows them all.
void propose_all(NodeContext& context, CommandQueue commands, Callback<void(Status)> done) {
  if (commands.empty()) return context.read_barrier(std::move(done));
  const registry::RegistryCommand command = std::move(commands.front());
  commands.pop_front();
  context.execute(command, [&context, commands = std::move(commands),
                            done = std::move(done)](const Status& status) mutable {
    if (!status) return done(status);
    propose_all(context, std::move(commands), std::move(done));
  });
}

bool has_member_on(const registry::RegistryView& view, NodeId node) {
  const std::vector<registry::MemberRecord>& all = view.group(registry::kRegistryGroup)->members;
  return view.group_count_of(node) + view.range_count_of(node) > 0 ||
         std::any_of(all.begin(), all.end(),
                     [&](const registry::MemberRecord& m) { return m.replica.node() == node; });
}

/// True if GiveUpNodes has something left to do about the node.
bool has_place(const registry::RegistryView& view, NodeId node) {
  const std::vector<GroupId> groups = view.groups_of(node);
  return view.node(node) || std::any_of(groups.begin(), groups.end(), [&](GroupId id) {
           return view.group(id)->member_on(node) != nullptr;
         });
}

/// One request of an operator.
class RecoveryRun : public std::enable_shared_from_this<RecoveryRun> {
 public:
  RecoveryRun(NodeContext& context, AdminOperations& leaders, RestoreNow restore,
              RecoveryRequest request, Callback<void(RecoveryResult)> done)
      : context_(context),
        leaders_(leaders),
        restore_(std::move(restore)),
        request_(std::move(request)),
        deadline_(context.now() + request_.wait_ns),
        done_(std::move(done)) {}

  void start();

 private:
  using View = std::shared_ptr<const registry::RegistryView>;

  void check_nodes(const std::vector<NodeId>& live);
  void begin_round();
  void on_reports(const View& view, const std::vector<NodeId>& answered,
                  const std::vector<ReplicaReport>& reports);
  void take_back(MissedMerge missed);
  void judge(const registry::RegistryView& view, RecoveryPlan plan);
  CommandQueue commands_for(const registry::RegistryView& view, const RecoveryPlan& plan);
  void add_takeovers(const RecoveryPlan& plan, CommandQueue& commands);
  void add_replacements(const RecoveryPlan& plan, CommandQueue& commands);
  void await_leaders();
  void await_rest();
  bool is_at_rest(const registry::RegistryView& view) const;
  bool can_give_up() const {
    return context_.view()->cluster_version() >= registry::kGivingUpVersion;
  }
  bool removes() const { return request_.remove_lost && can_give_up(); }
  void finish() {
    std::sort(result_.plan.groups.begin(), result_.plan.groups.end(),
              [](const auto& a, const auto& b) { return a.group < b.group; });
    done_(std::move(result_));
  }
  void refuse(Status status, std::string_view reason) {
    result_.status = std::move(status);
    result_.reason = reason;
    finish();
  }

  NodeContext& context_;
  AdminOperations& leaders_;
  const RestoreNow restore_;
  const RecoveryRequest request_;
  const env::MonotonicTime deadline_;
  Callback<void(RecoveryResult)> done_;
  RecoveryResult result_;
  std::vector<NodeId> live_;
  bool is_needed_ = false;    ///< Something has lost its majority.
  bool has_learned_ = false;  ///< In this round.
  bool is_last_round_ = false;
  std::optional<MissedMerge> suspected_;   ///< A replica of it has caught up before this round.
  std::vector<GroupId> awaited_;           ///< Groups that are about to get a leader.
  std::vector<std::string> awaited_keys_;  ///< Likewise the ranges that begin at these keys.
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
  live_ = live;
  std::vector<NodeId> lost_and_live;
  std::set_intersection(live.begin(), live.end(), request_.lost.begin(), request_.lost.end(),
                        std::back_inserter(lost_and_live));
  if (!lost_and_live.empty()) {
    MR_COVERAGE("meta: recovery refused over a node that lives");
    return refuse({StatusCode::kConflict,
                   nodes_text(lost_and_live) +
                       " answered just now: nothing is lost there. A node that has got a new disk "
                       "need not be named"},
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
                     self->is_needed_ = registry.survivor != NodeId();
                     self->begin_round();
                   });
}

void RecoveryRun::begin_round() {
  // The view must not be newer than the reports: a replica that has taken over since would be
  // missing in them.
  const View view = context_.view();
  // This node's copy of the registry may have lacked some nodes at the roll call.
  std::vector<NodeId> nodes = registered_nodes(*view);
  std::erase_if(nodes, [&](NodeId node) {
    return contains(request_.lost, node) ||
           (!contains(live_, node) && context_.host.is_silent(context_.host.worker_of({}), node));
  });
  if (nodes.empty()) return refuse({StatusCode::kUnavailable, "the registry is changing"}, {});
  collect_reports(context_, std::move(nodes),
                  [self = shared_from_this(), view](const std::vector<NodeId>& answered,
                                                    const std::vector<ReplicaReport>& reports) {
                    self->on_reports(view, answered, reports);
                  });
}

void RecoveryRun::on_reports(const View& view, const std::vector<NodeId>& answered,
                             const std::vector<ReplicaReport>& reports) {
  live_ = answered;
  // A registry that was created again may lack the last groups and splits.
  if (!request_.dry_run && view->restorations() > 0 && !std::exchange(has_learned_, true)) {
    if (RebuildPlan missing = plan_rebuild(*view, reports); !missing.groups.empty()) {
      // A leader may have reported the same meanwhile. The next reports show what is left.
      return propose_all(context_, {registry::LearnGroups{std::move(missing.groups)}},
                         [self = shared_from_this()](const Status&) { self->begin_round(); });
    }
  }
  has_learned_ = false;
  RecoveryPlan plan = plan_recovery(*view, request_.lost, answered, reports);
  // The log of a survivor may still contain the merge, so takeovers come first.
  if (plan.groups.empty() && plan.silent.empty()) {
    std::vector<MissedMerge> missed = find_missed_merges(*view, reports);
    if (request_.dry_run) {
      is_needed_ |= !missed.empty();
    } else if (!missed.empty()) {
      return take_back(std::move(missed.front()));
    }
  }
  judge(*view, std::move(plan));
}

void RecoveryRun::take_back(MissedMerge missed) {
  if (context_.now() >= deadline_) {
    result_.plan.is_complete = false;
    return finish();
  }
  const auto self = shared_from_this();
  const std::optional<MissedMerge> before = std::exchange(suspected_, std::nullopt);
  if (!before || !before->is_same(missed)) {
    return catch_up_replica(context_, missed, [self, missed](bool has_caught_up) {
      if (has_caught_up) self->suspected_ = missed;
      self->context_.after(has_caught_up ? 0 : self->context_.timing.heartbeat_ns,
                           [self] { self->begin_round(); });
    });
  }
  context_.log(raft::LogLevel::kWarn,
               "range " + to_string(missed.range) + " has missed a merge, which is taken back");
  is_needed_ = true;
  propose_all(context_, {std::move(missed.undoing)}, [self](const Status& status) {
    if (!status) return self->refuse(status, {});
    self->begin_round();
  });
}

void RecoveryRun::judge(const registry::RegistryView& view, RecoveryPlan plan) {
  if (!plan.silent.empty()) return refuse(silence_of(plan.silent), "node_is_silent");
  // Nodes that keep their places may return with the only copies. A dry run shows what is at stake.
  const bool may_return = !request_.remove_lost && !request_.lost.empty() && !request_.dry_run;
  if (!can_give_up() || may_return) plan.gaps.clear();
  const bool is_under_way = is_recovery_under_way(view, live_);
  is_needed_ |= is_under_way || !plan.groups.empty() || !plan.gone.empty() || !plan.gaps.empty();
  if (!is_needed_) {
    return refuse({StatusCode::kConflict,
                   "each group has a majority of its members on nodes that are not lost: nothing "
                   "needs to be recovered. multiraftctl node remove takes a dead node out of the "
                   "cluster"},
                  "quorum_holds");
  }
  if (removes()) result_.plan.removed = request_.lost;
  if (request_.dry_run) {
    plan.registry_survivor = result_.plan.registry_survivor;
    plan.removed = result_.plan.removed;
    result_.plan = std::move(plan);
    return finish();
  }
  CommandQueue commands = commands_for(view, plan);
  if (commands.empty() && is_at_rest(view)) return finish();
  // What replaces lost groups is the last step: nothing follows from it.
  is_last_round_ = plan.groups.empty() && !is_under_way;
  propose_all(context_, std::move(commands), [self = shared_from_this()](const Status& status) {
    if (!status) return self->refuse(status, {});
    self->await_leaders();
  });
}

CommandQueue RecoveryRun::commands_for(const registry::RegistryView& view,
                                       const RecoveryPlan& plan) {
  CommandQueue commands;
  const std::vector<NodeId>& lost = request_.lost;
  // First, so that the recovered groups get no new members on these nodes.
  if (removes() &&
      std::any_of(lost.begin(), lost.end(), [&](NodeId node) { return has_place(view, node); })) {
    context_.log(raft::LogLevel::kWarn, "an operator gave up " + nodes_text(lost));
    commands.emplace_back(registry::GiveUpNodes{lost, live_});
  }
  add_takeovers(plan, commands);
  // Until all survivors have applied their logs, a range without a copy may still get one.
  if (plan.groups.empty() && !is_recovery_under_way(view, live_)) add_replacements(plan, commands);
  return commands;
}

void RecoveryRun::add_takeovers(const RecoveryPlan& plan, CommandQueue& commands) {
  registry::RecoverGroups command;
  for (const RecoveryPlan::Group& group : plan.groups) {
    context_.log(raft::LogLevel::kWarn,
                 "group " + to_string(group.group) + " is recovered from node " +
                     to_string(group.survivor.node()) + ", whose log ends at index " +
                     to_string(group.last_index) + ". An operator gave up " +
                     nodes_text(group.lost));
    result_.plan.groups.push_back(group);
    awaited_.push_back(group.group);
    command.survivors.push_back({group.group, group.survivor});
    if (command.survivors.size() == kGroupsAtOnce)
      commands.emplace_back(std::exchange(command, {}));
  }
  if (!command.survivors.empty()) commands.emplace_back(std::move(command));
}

void RecoveryRun::add_replacements(const RecoveryPlan& plan, CommandQueue& commands) {
  for (const GroupId group : plan.gone) {
    context_.log(raft::LogLevel::kWarn, "no copy is left of group " + to_string(group));
    insert_id(result_.plan.gone, group);
    if (!is_range_group(group) && removes()) {
      commands.emplace_back(registry::DeleteGroup{group, context_.unix_ms()});
    }
  }
  for (const registry::FillGap& gap : plan.gaps) {
    result_.plan.gaps.push_back(gap);
    awaited_keys_.push_back(gap.start);
    commands.emplace_back(gap);
  }
}

void RecoveryRun::await_leaders() {
  for (const std::string& key : std::exchange(awaited_keys_, {})) {
    const View view = context_.view();
    if (const registry::RangeEntry* range = view->ranges().find(key))
      awaited_.push_back(range->group);
  }
  const int64_t left_ns = deadline_ - context_.now();
  if (awaited_.empty() || left_ns <= 0) return await_rest();
  const GroupId group = awaited_.back();
  awaited_.pop_back();
  leaders_.await_leader(
      group, left_ns,
      context_.guard_posted<Status>([self = shared_from_this(), group](const Status& led) {
        if (led) insert_id(self->result_.led, group);
        self->await_leaders();
      }));
}

void RecoveryRun::await_rest() {
  const View view = context_.view();
  const bool is_quiet = !view->empty() && is_at_rest(*view);
  if (is_quiet && is_last_round_) return finish();
  if (context_.now() >= deadline_) {
    result_.plan.is_complete = false;
    return finish();
  }
  // Members on lost nodes stay for as long as their group needs a later round.
  if (!is_last_round_ && !view->empty() && !is_recovery_under_way(*view, live_)) {
    return begin_round();
  }
  context_.after(context_.timing.heartbeat_ns, [self = shared_from_this()] { self->await_rest(); });
}

bool RecoveryRun::is_at_rest(const registry::RegistryView& view) const {
  const std::vector<NodeId>& removed = result_.plan.removed;
  return !is_recovery_under_way(view, live_) &&
         std::none_of(removed.begin(), removed.end(),
                      [&](NodeId node) { return has_member_on(view, node); });
}

/// For begin_rebuild(), once the registry has all that the replicas know.
void fill_holes(NodeContext& context, const std::vector<NodeId>& answered,
                const std::vector<ReplicaReport>& reports, Callback<void(Status)> done) {
  const auto view = context.view();
  CommandQueue commands;
  if (view->cluster_version() >= registry::kGivingUpVersion &&
      answered == registered_nodes(*view) && !is_recovery_under_way(*view, answered)) {
    RecoveryPlan plan = plan_recovery(*view, {}, answered, reports);
    if (plan.gone.empty() && plan.groups.empty())
      commands.assign(plan.gaps.begin(), plan.gaps.end());
  }
  propose_all(context, std::move(commands), std::move(done));
}

}  // namespace

void begin_recovery(NodeContext& context, AdminOperations& leaders, RestoreNow restore,
                    RecoveryRequest request, Callback<void(RecoveryResult)> done) {
  std::vector<NodeId>& lost = request.lost;
  std::sort(lost.begin(), lost.end());
  lost.erase(std::unique(lost.begin(), lost.end()), lost.end());
  std::make_shared<RecoveryRun>(context, leaders, std::move(restore), std::move(request),
                                std::move(done))
      ->start();
}

void begin_rebuild(NodeContext& context, bool dry_run, Callback<void(RebuildResult)> done) {
  context.read_barrier([&context, dry_run, reply = std::move(done)](const Status& fresh) mutable {
    if (!fresh) return reply({fresh, {}, {}});
    const std::vector<NodeId> nodes = registered_nodes(*context.view());
    auto on_reports = [&context, dry_run, nodes, reply = std::move(reply)](
                          const std::vector<NodeId>& answered,
                          const std::vector<ReplicaReport>& reports) mutable {
      RebuildResult result{{}, plan_rebuild(*context.view(), reports), {}};
      std::set_difference(nodes.begin(), nodes.end(), answered.begin(), answered.end(),
                          std::back_inserter(result.silent));
      if (dry_run) return reply(std::move(result));
      CommandQueue commands;
      if (!result.plan.groups.empty())
        commands.emplace_back(registry::LearnGroups{result.plan.groups});
      auto finish = [reply = std::move(reply), result = std::move(result)](Status status) mutable {
        result.status = std::move(status);
        reply(std::move(result));
      };
      propose_all(
          context, std::move(commands),
          [&context, answered, reports, finish = std::move(finish)](const Status& learned) mutable {
            if (!learned) return finish(learned);
            fill_holes(context, answered, reports, std::move(finish));
          });
    };
    collect_reports(context, nodes, std::move(on_reports));
  });
}

}  // namespace multiraft::cluster

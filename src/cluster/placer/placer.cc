#include "cluster/placer/placer.h"

#include <algorithm>
#include <utility>

#include "base/coverage.h"
#include "base/feature.h"
#include "base/range_size.h"
#include "cluster/placer/placement_commands.h"
#include "registry/single_voter.h"
#include "registry/targets.h"

namespace multiraft::cluster {
namespace {

using placement::Action;
using placement::ActionKind;

constexpr int64_t kSplitPauseRounds = 10;
constexpr size_t kProblemsMax = 5;

uint64_t to_ms(int64_t ns) { return static_cast<uint64_t>(ns / env::kMillisecond); }

placement::Options planner_options(const PlacementOptions& given, const Timing& timing,
                                   const registry::RegistryView& view) {
  placement::Options options;
  options.paused = view.is_placement_held();
  options.essentials_only = !given.enabled;
  // Their leaders report no load, so the planner leaves them to upkeep::LeaderBalancer.
  options.explicit_groups = given.repairs_groups;
  options.skips_two_voters = has_feature(view.cluster_version(), Feature::kGrowingGroups);
  options.dead_after_ms = to_ms(given.dead_after_ns);
  options.split_pause_ms = to_ms(kSplitPauseRounds * timing.election_ns);
  options.incoming_bytes_per_s = given.move_bytes_per_s;
  options.split_ops_per_s = given.split_ops_per_s;
  // Below that version, placement may have to work during a restore. See is_placement_held().
  options.merge = given.merges &&
                  (view.cluster_version() >= kMinimumServingVersion || !view.unfinished_restore());
  options.merge_after_ms = to_ms(given.merge_after_ns);
  // Even a partial restore, which does not hold placement, may be about to fill the empty ranges.
  options.merge_tiny = given.merges_tiny && !view.unfinished_restore();
  options.tiny_after_ms = to_ms(given.tiny_after_ns);
  if (given.range_bytes_max != 0) {
    options.range_bytes_max = range_bytes_max_for(given.range_bytes_max, view.ranges().size());
  }
  return options;
}

bool is_regaining_voters(const registry::RegistryView& view, const registry::GroupRecord& group) {
  if (group.voters_to_regain == 0) return false;
  return registry::listed_voters(group) < registry::target_voters(view, group) ||
         !registry::is_at_rest(group);
}

}  // namespace

Placer::Placer(NodeContext& context, const PlacementOptions& options, PlacementBoard& board,
               AskNode ask_node)
    : context_(context),
      options_(options),
      board_(board),
      ask_node_(std::move(ask_node)),
      planner_({}, context.env.random_u64()),
      survey_(context, ask_node_,
              [this](NodeId node, const std::vector<LedRange>& ranges, bool is_news) {
                put_loads(node, ranges);
                if (is_news) plan_soon();
              }),
      view_(std::make_shared<const registry::RegistryView>()) {
  on_registry();
  start_round();
}

// -- What the planner is told.

void Placer::on_registry() {
  const auto before = std::exchange(view_, context_.followed);
  planner_.set_options(planner_options(options_, context_.timing, *view_));
  if (&before->rules() != &view_->rules()) planner_.set_rules(view_->rules());
  if (&before->nodes() != &view_->nodes()) {
    survey_.follow(*view_);
    for (const registry::NodeRecord& node : before->nodes()) {
      if (!view_->node(node.id)) planner_.erase_node(node.id);
    }
  }
  // Targets depend on the number of nodes, and the way to reach them on the cluster version.
  if (&before->nodes() != &view_->nodes() ||
      before->cluster_version() != view_->cluster_version()) {
    view_->for_each_group([&](const registry::GroupRecord& group) {
      if (group.voters_to_regain != 0) put_range(group.id);
    });
  }
  registry::RegistryView::for_each_change(*before, *view_, [&](GroupId id) { put_range(id); });
  plan_soon();
}

void Placer::put_range(GroupId id) {
  const registry::GroupRecord* group = view_->group(id);
  if (!is_placed(group)) {
    planner_.erase_range(id);
    loads_.erase(id);
    return;
  }
  placement::Range range = planned_range(*group, context_.unix_ms());
  if (group->voters_to_regain != 0) range.target_voters = registry::target_voters(*view_, *group);
  range.is_managed = group->is_managed || registry::is_last_copy(*view_, *group);
  // The learner of group 1 waits for its vote too, if the group has lost voters before.
  range.is_managed |= group->is_automatic && registry::listed_voters(*group) == 1 &&
                      range.target_voters >= registry::kTolerantVoters &&
                      has_feature(view_->cluster_version(), Feature::kGrowingGroups);
  if (range.sticky) sticky_.emplace(group->range->sticky_until_ms, id);
  planner_.put_range(range);
}

/// The record of a range does not change when its border expires.
void Placer::expire_sticky_borders() {
  const uint64_t now_ms = context_.unix_ms();
  while (!sticky_.empty() && sticky_.begin()->first <= now_ms) {
    const GroupId id = sticky_.begin()->second;
    sticky_.erase(sticky_.begin());
    put_range(id);
  }
}

bool Placer::is_placed(const registry::GroupRecord* group) const {
  if (!group || group->id == registry::kRegistryGroup) return false;
  if (group->range) return !group->is_reserved();
  return options_.enabled &&
         (options_.repairs_groups || group->is_managed || is_regaining_voters(*view_, *group));
}

void Placer::put_loads(NodeId leader, const std::vector<LedRange>& ranges) {
  for (const LedRange& range : ranges) {
    if (!is_placed(view_->group(range.id))) continue;
    const auto [at, is_new] = loads_.try_emplace(range.id);
    placement::Load& load = at->second;
    if (is_new || range.is_measured) load.is_measured = range.is_measured;
    load.leader = leader;
    load.lagging = range.lagging;
    // A new leader has no numbers yet, but the range has not become empty.
    if (range.is_measured) {
      load.size_bytes = range.size_bytes;
      load.retained_bytes = range.footprint.history_bytes + range.footprint.request_bytes;
      load.pin_percent = range.footprint.pin_percent;
      load.ops_per_s = range.ops_per_s;
      load.bytes_per_s = range.bytes_per_s;
    }
    planner_.put_load(range.id, load);
  }
}

// -- Planning.

void Placer::start_round() {
  survey_.ask_all(problems());
  plan_soon();
  context_.after(context_.timing.election_ns, if_alive(lifetime_, [this] { start_round(); }));
}

/// The delay collects the answers of a round, and changes that come together.
void Placer::plan_soon() {
  if (std::exchange(plans_soon_, true)) return;
  context_.after(context_.timing.heartbeat_ns / 2, if_alive(lifetime_, [this] { plan(); }));
}

void Placer::plan() {
  plans_soon_ = false;
  for (const registry::NodeRecord& node : view_->nodes()) planner_.put_node(survey_.facts(node));
  expire_sticky_borders();
  if (awaits_labels()) return;
  for (const Action& action : planner_.plan(planner_ms(context_.now()))) start(action);
  board_.set_summary(planner_.summary());
  board_.set_scores(planner_.scores());
  spread_default_group();
}

void Placer::spread_default_group() {
  if (!options_.enabled || view_->is_placement_held() || changes_default_group_) return;
  const auto presence_of = [this](NodeId id) -> std::optional<placement::Presence> {
    const registry::NodeRecord& record = *view_->node(id);
    const placement::Node node = survey_.facts(record);
    // The labels of a node that has just started are on their way to the registry.
    if (node.labels != record.labels) return std::nullopt;
    if (survey_.answers(id)) return placement::Presence::kLive;
    const uint64_t silent_ms = planner_ms(context_.now()) - node.silent_since_ms;
    if (node.silent_since_ms == 0 || silent_ms < to_ms(options_.dead_after_ns)) return std::nullopt;
    return placement::Presence::kDead;
  };
  const auto change = default_group_.next_change(*view_, presence_of, context_.unix_ms());
  if (!change) return;
  changes_default_group_ = true;
  context_.execute(*change, if_alive(lifetime_, [this](const Status& status) {
    changes_default_group_ = false;
    if (!status) return;
    context_.log(raft::LogLevel::kInfo,
                 "placement: the voters of group 1 change to follow the zones");
  }));
}

void Placer::force() {
  planner_.force();
  const placement::Summary summary = planner_.summary();
  if (!summary.forced) return;
  board_.set_summary(summary);
  context_.log(raft::LogLevel::kWarn,
               "placement: repair is forced although many nodes are unreachable");
  plan_soon();
}

/// Replicas on a node whose labels are not known yet would seem to break their rules.
bool Placer::awaits_labels() const {
  return std::any_of(view_->nodes().begin(), view_->nodes().end(), [&](const auto& node) {
    return survey_.awaits(node.id) && view_->range_count_of(node.id) > 0;
  });
}

// -- Actions.

void Placer::start(const Action& action) {
  // The planner learns of a silence only after some rounds.
  for (const NodeId node : {action.to, action.also}) {
    if (node && action.kind != ActionKind::kCancelMove && !survey_.answers(node)) {
      return planner_.refused(action.range);
    }
  }
  if (action.kind == ActionKind::kTransferLeader) {
    return order(action.from, TransferOrder{action.range, action.to}, action);
  }
  if (action.kind == ActionKind::kDivide) {
    const auto load = loads_.find(action.range);
    if (load == loads_.end()) return planner_.refused(action.range);
    return order(load->second.leader, BorderOrder{action.range, action.key}, action);
  }
  const auto command = command_for(*view_, action, context_.unix_ms());
  if (!command) return planner_.refused(action.range);
  context_.execute(*command, if_alive(lifetime_, [this, action](const Status& status) {
    started(action, status);
  }));
}

void Placer::order(NodeId leader, const AdminRequest& request, const Action& action) {
  if (!survey_.answers(leader)) return planner_.refused(action.range);
  ask_node_(leader, request, if_alive(lifetime_, [this, action](const Result<CallPayload>& answer) {
              started(action, answer ? Status::ok() : answer.status());
            }));
}

void Placer::started(Action action, const Status& result) {
  action.key.clear();  // Keys are data of users, and need not be text.
  const std::string text = "placement: " + action.to_string();
  if (!result) {
    // Without a sign of an action, the planner gives up on it by itself.
    if (result.code() != StatusCode::kUnknownOutcome) planner_.refused(action.range);
    return context_.log(raft::LogLevel::kDebug, text + ": " + result.to_string());
  }
  if (action.kind == ActionKind::kMoveReplica) MR_COVERAGE("placement: a replica moves");
  if (action.kind == ActionKind::kCancelMove) MR_COVERAGE("placement: a move is cancelled");
  if (action.kind == ActionKind::kTransferLeader) MR_COVERAGE("placement: a leader hands over");
  if (action.kind == ActionKind::kMerge) MR_COVERAGE("placement: small ranges are merged");
  board_.count_action(action.reason);
  context_.log(raft::LogLevel::kInfo, text);
}

// -- Reports.

std::vector<std::string> Placer::problems() const {
  const placement::Summary summary = board_.read().summary;
  if (summary.unmet.empty() && summary.unmet_ranges > 0) {
    return {
        "ranges and groups that do not meet their rule: " + std::to_string(summary.unmet_ranges) +
        (summary.waiting.empty() ? "" : " (" + summary.waiting + ")")};
  }
  std::vector<std::string> found;
  // Only rules of operators: a cluster of one or two nodes is not unhealthy for being small.
  for (const placement::Rule& rule : view_->rules()) {
    const std::string prefix = "rule " + rule.id + " ";
    for (const std::string& unmet : summary.unmet) {
      if (unmet.starts_with(prefix) && found.size() < kProblemsMax) found.push_back(unmet);
    }
  }
  return found;
}

PlacementStatus Placer::status(GroupId range) const {
  PlacementStatus status;
  status.enabled = options_.enabled;
  status.paused = context_.view()->is_placement_held();
  status.summary = board_.read().summary;
  if (awaits_labels()) status.summary.waiting = "some nodes have not responded yet";
  for (const registry::NodeRecord& node : view_->nodes()) {
    PlacedNode& placed = status.nodes.emplace_back();
    if (auto report = planner_.explain(node.id)) placed.report = std::move(*report);
    placed.report.id = node.id;
    placed.labels = survey_.facts(node).labels.to_string();
    placed.answers = survey_.answers(node.id);
  }
  if (auto report = planner_.explain(range)) {
    status.rule = std::move(report->rule);
    status.faults = std::move(report->faults);
    status.reasons = std::move(report->reasons);
    const auto* change =
        view_->operations().of_group(registry::OperationKind::kChangeMembers, range);
    if (change) status.operation = change->id.value;
  }
  return status;
}

}  // namespace multiraft::cluster

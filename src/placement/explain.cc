// What the planner reports to users.

#include <algorithm>
#include <array>

#include "base/range_groups.h"
#include "placement/balance.h"
#include "placement/planner_state.h"
#include "placement/repair.h"
#include "placement/vacancy.h"

namespace multiraft::placement {
namespace {

constexpr uint64_t kMinuteMs = 60'000;
/// Neighbours can merge only if both had little load for this long, and their borders have not
/// changed for as long.
constexpr uint64_t kColdMs = 10 * kMinuteMs;
constexpr uint64_t kOldMs = 60 * kMinuteMs;
/// Number of ranges that one search for such neighbours looks at.
constexpr size_t kMergeChecksMax = 10'000;

/// How far the largest value exceeds the mean, as a fraction of the mean.
double excess(const std::vector<uint64_t>& values) {
  uint64_t sum = 0;
  for (const uint64_t value : values) sum += value;
  if (sum == 0) return 0;
  const double mean = static_cast<double>(sum) / static_cast<double>(values.size());
  return static_cast<double>(*std::max_element(values.begin(), values.end())) / mean - 1;
}

std::vector<NodeId> nodes_of(const RangeState& range) {
  std::vector<NodeId> nodes;
  for (const Replica& replica : range.replicas) nodes.push_back(replica.member.node);
  std::sort(nodes.begin(), nodes.end());
  return nodes;
}

}  // namespace

NodeReport Planner::State::explain_node(NodeIndex index) const {
  const NodeState& node = model_.nodes()[index];
  const Standing& standing = node.standing;
  NodeReport report;
  report.id = node.facts.id;
  report.score = node.score();
  report.replicas = node.held.size();
  report.leaders = node.leaders;
  report.data_bytes = node.data_bytes;
  report.free_bytes = node.facts.disk_free_bytes;
  report.load = static_cast<double>(node.load);
  report.incoming = node.incoming;
  report.outgoing = node.outgoing;
  report.cpu_percent = node.facts.cpu_percent;
  if (standing.presence == Presence::kDead) {
    report.reasons.push_back("its replicas are replaced: it has been silent for " +
                             std::to_string((model_.now_ms() - node.facts.silent_since_ms) / 1000) +
                             " s");
  }
  if (standing.presence == Presence::kDeparting) {
    report.reasons.push_back("its replicas move away: it leaves the cluster");
  }
  if (standing.replicas != Refusal::kNone) {
    report.reasons.push_back("takes no replicas: " + std::string(refusal_text(standing.replicas)));
  }
  if (standing.leaders != Refusal::kNone) {
    report.reasons.push_back("takes no leaderships: " +
                             std::string(refusal_text(standing.leaders)));
  }
  if (standing.gives_up_leaders) {
    report.reasons.push_back("gives up its leaderships: " +
                             std::string(refusal_text(standing.leaders)));
  }
  if (standing.is_saturated) {
    report.reasons.push_back("takes no load from other nodes: its processors are saturated");
  }
  if (node.history.busy_since_ms != 0) {
    report.reasons.push_back("leads more load than others");
  }
  return report;
}

RangeReport Planner::State::explain_range(RangeIndex index) {
  const RangeState& range = model_.ranges()[index];
  const Round round = this->round();
  RangeReport report;
  report.id = range.id;
  report.fit = fit_of(model_, range);
  const Rule& rule = model_.rules().all()[range.rule];
  if (is_range_group(range.id)) report.rule = rule.id;
  if (!report.fit.is_perfect()) {
    report.faults.push_back(report.fit.describe(rule));
    const Step step = next_repair(round, index);
    if (step.action) report.faults.push_back("next: " + step.action->to_string());
    if (step.obstacle != Obstacle::kNone) {
      report.faults.emplace_back(obstacle_text(step.obstacle));
    }
    if (step.obstacle == Obstacle::kNoNode) {
      const std::string unmet = why_unmet(rule, model_.lasting_labels());
      if (!unmet.empty()) report.faults.push_back("rule " + rule.id + " " + unmet);
    }
  }
  if (!waiting_.empty()) report.reasons.push_back(waiting_);
  report.reasons.push_back(options_.essentials_only ? std::string(obstacle_text(Obstacle::kOff))
                                                    : explain_balance(round, index));
  return report;
}

Summary Planner::State::summary() const {
  Summary summary;
  summary.waiting = waiting_;
  summary.forced = overview_.has_many_silent() && overview_.given_up == overview_.silent;
  std::vector<uint64_t> data;
  std::vector<uint64_t> load;
  for (const NodeState& node : model_.nodes()) {
    if (!node.facts.id) continue;
    if (node.standing.presence == Presence::kLive) data.push_back(node.data_bytes);
    if (node.standing.leaders == Refusal::kNone) load.push_back(node.load);
  }
  summary.imbalance = excess(data);
  summary.leader_imbalance = excess(load);
  summary.unfit_ranges = unmet_.size() + spreadable_.size();
  summary.unmet_ranges = unmet_.size();
  summary.moves = model_.moves();
  const std::vector<const Labels*> labels = model_.lasting_labels();
  for (const Rule& rule : model_.rules().all()) {
    const std::string unmet = why_unmet(rule, labels);
    if (!unmet.empty()) summary.unmet.push_back("rule " + rule.id + " " + unmet);
  }
  return summary;
}

bool Planner::State::is_cold(uint64_t load) const {
  // Where ranges do not divide by load, it keeps none from merging either.
  return options_.split_ops_per_s == 0 || 2 * load < options_.split_ops_per_s;
}

std::vector<Mergeable> Planner::State::mergeable(size_t max) {
  std::vector<Mergeable> found;
  if (!is_done_ || model_.now_ms() - started_ms_ < kOldMs) return found;
  const auto is_ready = [&](RangeIndex index) {
    const RangeState& range = model_.ranges()[index];
    return range.has_load && is_cold(range.load) && !model_.is_busy(index) &&
           model_.now_ms() - range.hot_ms >= kColdMs &&
           model_.now_ms() - range.changed_ms >= kOldMs && fit_of(model_, range).is_met();
  };
  const size_t all = model_.ranges().size();
  for (size_t i = 0; i < std::min(all, kMergeChecksMax) && found.size() < max; ++i) {
    merge_cursor_ = static_cast<RangeIndex>((merge_cursor_ + 1) % all);
    const RangeState& left = model_.ranges()[merge_cursor_];
    if (!is_range_group(left.id) || left.end.empty() || !is_ready(merge_cursor_)) continue;
    const RangeIndex next = model_.find_start(left.end);
    if (next == kNowhere || !is_ready(next)) continue;
    const RangeState& right = model_.ranges()[next];
    if (left.rule != right.rule || !is_cold(left.load + right.load)) continue;
    if (left.size_bytes + right.size_bytes > options_.range_bytes_max / 4) continue;
    found.push_back({left.id, right.id, nodes_of(left) == nodes_of(right)});
  }
  return found;
}

}  // namespace multiraft::placement

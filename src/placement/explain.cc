// What the planner reports to users.

#include <algorithm>
#include <array>
#include <map>

#include "base/range_groups.h"
#include "placement/balance.h"
#include "placement/leaders.h"
#include "placement/merge.h"
#include "placement/planner_state.h"
#include "placement/repair.h"
#include "placement/vacancy.h"

namespace multiraft::placement {
namespace {

/// How far the largest value exceeds the mean, as a fraction of the mean.
double excess(const std::vector<uint64_t>& values) {
  uint64_t sum = 0;
  for (const uint64_t value : values) sum += value;
  if (sum == 0) return 0;
  const double mean = static_cast<double>(sum) / static_cast<double>(values.size());
  return static_cast<double>(*std::max_element(values.begin(), values.end())) / mean - 1;
}

/// The limits that keep further replicas from moving to the node, or from its leaders.
void explain_limits(const Round& round, const NodeState& node, std::vector<std::string>& reasons) {
  const Options& options = round.options();
  if (round.exceeds_rate(node)) {
    reasons.push_back("its next replica waits " +
                      std::to_string((node.history.received_by_ms - round.now_ms()) / 1000) +
                      " s: it receives at most " +
                      std::to_string(options.incoming_bytes_per_s >> 20) +
                      " MiB per second (-move_mb_per_s)");
  } else if (node.incoming >= options.incoming_per_node) {
    reasons.push_back("its next replica waits: it receives " +
                      std::to_string(options.incoming_per_node) + " at a time");
  }
  if (node.sending >= options.outgoing_per_node) {
    reasons.push_back("the ranges that it leads wait: it sends " +
                      std::to_string(options.outgoing_per_node) + " replicas at a time");
  }
}

/// What the replicas of a dead or leaving node wait for.
void explain_repairs(const Round& round, const NodeState& node, std::vector<std::string>& reasons) {
  // Each look compares all nodes.
  const size_t looks = std::min(node.held.size(), 2'000 / round.model().nodes().size() + 1);
  std::map<Obstacle, size_t> counts;
  for (size_t i = 0; i < looks; ++i) ++counts[next_repair(round, node.held[i].range).obstacle];
  counts.erase(Obstacle::kNone);
  for (const auto& [obstacle, count] : counts) {
    reasons.push_back((looks < node.held.size() ? "at least " : "") + std::to_string(count) +
                      " of its " + std::to_string(node.held.size()) +
                      " replicas cannot move now; for each, " +
                      std::string(obstacle_text(obstacle)));
  }
}

}  // namespace

NodeReport Planner::State::explain_node(NodeIndex index) {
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
  report.is_full = node.facts.disk_total_bytes != 0 && node.is_full();
  if (standing.is_silent) {
    const uint64_t silent_ms = model_.now_ms() - node.facts.silent_since_ms;
    const std::string silence =
        "it has been unreachable for " + std::to_string(silent_ms / 1000) + " s";
    if (standing.presence == Presence::kDead) {
      report.reasons.push_back("its replicas are due for replacement: " + silence);
    } else if (standing.presence == Presence::kLive && !options_.essentials_only) {
      report.reasons.push_back("keeps its replicas: " + silence + ", and repairs wait at least " +
                               std::to_string(options_.dead_after_ms / 1000) +
                               " s (-dead_after_s)");
    }
  }
  if (standing.presence == Presence::kDeparting) {
    report.reasons.push_back("its replicas are being moved away: it is leaving the cluster");
  }
  if (standing.presence != Presence::kLive) explain_repairs(round(), node, report.reasons);
  explain_limits(round(), node, report.reasons);
  if (standing.replicas != Refusal::kNone) {
    report.reasons.push_back("takes no replicas: " + std::string(refusal_text(standing.replicas)));
  } else if (std::string why = explain_emptiness(round(), index); !why.empty()) {
    report.reasons.push_back(std::move(why));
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
    report.reasons.push_back("takes no load from other nodes: its CPUs are saturated");
  }
  if (node.history.busy_since_ms != 0) {
    report.reasons.push_back("its leaders have more load than those of other nodes");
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
  if (is_range_group(range.id) && lacks_preferred_voter(model_, range)) {
    report.faults.emplace_back("no voter is on a node that the rule prefers for the leader");
  }
  if (!waiting_.empty()) report.reasons.push_back(waiting_);
  report.reasons.push_back(options_.essentials_only ? std::string(obstacle_text(Obstacle::kOff))
                                                    : explain_balance(round, index));
  if (is_range_group(range.id)) report.reasons.push_back(explain_merge(round, index));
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
  summary.unfit_ranges = unmet_.size() + exposed_.size() + spreadable_.size();
  summary.unmet_ranges = unmet_.size();
  summary.moves = model_.moves();
  const std::vector<const Labels*> labels = model_.lasting_labels();
  for (const Rule& rule : model_.rules().all()) {
    const std::string unmet = why_unmet(rule, labels);
    if (!unmet.empty()) summary.unmet.push_back("rule " + rule.id + " " + unmet);
  }
  // Readers take this list for the cause of unmet ranges, which a preference never is.
  if (summary.unmet.empty() && summary.unmet_ranges > 0) return summary;
  for (const Rule& rule : model_.rules().all()) {
    const std::string unmet = why_no_preferred_leader(rule, labels);
    if (!unmet.empty()) summary.unmet.push_back("rule " + rule.id + " " + unmet);
  }
  return summary;
}

}  // namespace multiraft::placement

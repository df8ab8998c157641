#include "service/range_survey.h"

#include <algorithm>
#include <map>
#include <memory>
#include <utility>

#include "cluster/common/range_stats_query.h"
#include "service/node_administration.h"
#include "service/node_service.h"

namespace multiraft::service {
namespace {

void ask_for_measurements(const NodeServiceContext& context, env::Executor& executor, NodeId node,
                          const cluster::MeasurementsQuery& query,
                          Callback<void(Result<Measurements>)> done) {
  if (node == context.node) {
    return done(cluster::select_measurements(context.controller->range_stats(), query));
  }
  if (context.is_node_dead(node)) return done(Status(StatusCode::kUnavailable, "it is dead"));
  cluster::ask_measurements(*context.host, node, query, executor, std::move(done));
}

using MeasurementsByNode = std::map<NodeId, Result<Measurements>>;

RangeRanking merge_rankings(const registry::RegistryView& view, const GroupFinder& finder,
                            const MeasurementsByNode& answers) {
  RangeRanking ranking;
  std::map<GroupId, std::pair<NodeId, const cluster::MeasuredRange*>> reports;
  for (const auto& [node, answer] : answers) {
    if (!answer) {
      ranking.silent.push_back(node);
      continue;
    }
    for (const cluster::MeasuredRange& range : *answer) {
      const registry::GroupRecord* record = view.group(range.id);
      if (!record || !record->range || record->is_reserved()) continue;
      // A former leader keeps its measurements until it next looks at the range.
      if (!reports.contains(range.id) || finder.rumoured_leader(range.id) == node) {
        reports[range.id] = {node, &range};
      }
    }
  }
  Measurements candidates;
  for (const auto& [id, report] : reports) candidates.push_back(*report.second);
  const auto list = [&](cluster::Ranking order) {
    std::vector<RankedRange> ranked;
    for (const auto* each : cluster::top_of(candidates, order, RangeRanking::kRangesMax)) {
      const auto& range = *view.group(each->id)->range;
      const NodeId leader = finder.rumoured_leader(each->id);
      ranked.push_back({{each->id, range.version, range.start, range.end},
                        leader ? leader : reports.at(each->id).first,
                        each->stats});
    }
    return ranked;
  };
  ranking.busiest = list(cluster::Ranking::kBusiest);
  ranking.largest = list(cluster::Ranking::kLargest);
  return ranking;
}

}  // namespace

void NodeAdministration::measure_ranges(NodeId leader, std::vector<GroupId> ranges,
                                        Callback<void(Result<Measurements>)> done) {
  ask_for_measurements(context_, executor_, leader, {.ranges = std::move(ranges)}, std::move(done));
}

// A range among the first of the cluster is also among the first of its leader, so each node only
// has to send its own first ones.
void NodeAdministration::rank_ranges(Callback<void(RangeRanking)> done) {
  struct Round {
    MeasurementsByNode answers;
    Callback<void(RangeRanking)> done;
  };
  const auto view = context_.controller->view();
  std::vector<NodeId> nodes;
  for (const registry::NodeRecord& node : view->nodes()) {
    if (view->range_count_of(node.id) > 0) nodes.push_back(node.id);
  }
  if (nodes.empty()) return done({});
  const auto round = std::make_shared<Round>(Round{{}, std::move(done)});
  for (const NodeId node : nodes) {
    auto answered = [this, round, node, asked = nodes.size()](Result<Measurements> answer) {
      round->answers.emplace(node, std::move(answer));
      if (round->answers.size() < asked) return;
      round->done(merge_rankings(*context_.controller->view(), finder_, round->answers));
    };
    ask_for_measurements(context_, executor_, node, {.top = cluster::MeasurementsQuery::kTopMax},
                         std::move(answered));
  }
}

RangePage NodeAdministration::find_range_page(const PageChoice& choice) const {
  const auto view = context_.controller->view();
  const registry::RangeMap& ranges = view->ranges();
  const registry::RangeEntry* wanted = choice.number == 0 ? ranges.find_from(choice.key) : nullptr;
  RangePage page{.total = ranges.size(), .start = {}};
  const registry::RangeEntry* first = nullptr;
  size_t position = 0;
  bool is_found = false;
  ranges.for_each([&](const registry::RangeEntry& range) {
    if (is_found) return;
    if (position % choice.page_size == 0) {
      first = &range;
      page.number = position / choice.page_size + 1;
    }
    ++position;
    is_found = &range == wanted || page.number == choice.number;
  });
  if (first != nullptr) page.start = first->start;
  return page;
}

}  // namespace multiraft::service

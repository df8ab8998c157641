#include "cluster/recovery/replica_reports.h"

#include <memory>
#include <utility>

#include "base/range_groups.h"
#include "base/sorted_ids.h"
#include "cluster/common/ask.h"
#include "cluster/common/local_range.h"

namespace multiraft::cluster {
namespace {

constexpr size_t kPageMax = 2'000;

/// The borders of ranges come from the threads of their workers.
void add_borders(NodeContext& context, ReplicaReports reports,
                 Callback<void(ReplicaReports)> done) {
  const auto page = std::make_shared<ReplicaReports>(std::move(reports));
  std::vector<ReplicaReport*> ranges;
  for (ReplicaReport& report : page->replicas) {
    if (is_range_group(report.group)) ranges.push_back(&report);
  }
  const auto count_down = countdown(
      ranges.size(), [page, done = std::move(done)]() mutable { done(std::move(*page)); });
  for (ReplicaReport* report : ranges) {
    read_local_range(context, report->group, [report, count_down](const Result<LocalRange>& local) {
      if (local) {
        report->version = local->descriptor.version;
        report->start = local->descriptor.start;
        report->end = local->descriptor.end;
      }
      count_down();
    });
  }
}

/// The pages of all nodes.
struct Collection {
  std::vector<NodeId> answered;
  std::vector<ReplicaReport> reports;
};

/// Calls `done` after the last page, or after a failure.
void collect_pages(NodeContext& context, NodeId node, GroupId from, Collection& into, Task done) {
  auto take = [&context, node, &into,
               done = std::move(done)](const Result<ReplicaReports>& page) mutable {
    if (!page) return done();
    into.reports.insert(into.reports.end(), page->replicas.begin(), page->replicas.end());
    if (page->more) {
      const GroupId next(page->replicas.back().group.value + 1);
      return collect_pages(context, node, next, into, std::move(done));
    }
    insert_id(into.answered, node);
    done();
  };
  if (node == context.self) return report_replicas(context, from, std::move(take));
  ask_node(context, node, ReplicasQuery{from}, 4 * context.timing.election_ns, std::move(take));
}

}  // namespace

ReplicaReport report_of(const host::ReplicaStatus& status) {
  const raft::ConfState& conf = status.raft.conf_state;
  const Term last_term = status.is_installing ? Term() : status.last_term;
  return {status.group,  status.raft.id, conf.voters,      conf.voters_outgoing,
          conf.learners, last_term,      status.last_index};
}

void report_replicas(NodeContext& context, GroupId from, Callback<void(ReplicaReports)> done) {
  context.list_replicas([&context, from, done = std::move(done)](const auto& all) mutable {
    ReplicaReports page;
    for (const host::ReplicaStatus& status : all) {
      if (status.group < from || status.group == registry::kRegistryGroup) continue;
      page.more = page.replicas.size() == kPageMax;
      if (page.more) break;
      page.replicas.push_back(report_of(status));
    }
    add_borders(context, std::move(page), std::move(done));
  });
}

void collect_reports(NodeContext& context, std::vector<NodeId> nodes,
                     Callback<void(std::vector<NodeId>, std::vector<ReplicaReport>)> done) {
  const auto all = std::make_shared<Collection>();
  const auto count_down = countdown(nodes.size(), [all, done = std::move(done)]() mutable {
    done(std::move(all->answered), std::move(all->reports));
  });
  for (const NodeId node : nodes) collect_pages(context, node, GroupId(), *all, count_down);
}

}  // namespace multiraft::cluster

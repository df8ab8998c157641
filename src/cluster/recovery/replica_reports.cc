#include "cluster/recovery/replica_reports.h"

#include <algorithm>
#include <memory>
#include <utility>

#include "base/range_groups.h"
#include "base/sorted_ids.h"
#include "cluster/common/ask.h"
#include "cluster/common/local_range.h"

namespace multiraft::cluster {
namespace {

constexpr size_t kPageMax = 2'000;

/// A page that is being made: the borders of ranges come from the threads of their workers.
struct Page {
  ReplicaReports reports;
  size_t open = 1;
  Callback<void(ReplicaReports)> done;

  void close_one() {
    if (--open == 0) done(std::move(reports));
  }
};

/// The pages of all nodes.
struct Collection : std::enable_shared_from_this<Collection> {
  explicit Collection(NodeContext& node_context) : context(node_context) {}

  void ask(NodeId node, GroupId from) {
    const auto take = [self = shared_from_this(), node](const Result<ReplicaReports>& page) {
      self->take(node, page);
    };
    if (node == context.self) {
      return report_replicas(context, from, [take](ReplicaReports page) { take(std::move(page)); });
    }
    ask_node(context, node, ReplicasQuery{from}, 4 * context.timing.election_ns, take);
  }
  void take(NodeId node, const Result<ReplicaReports>& page) {
    if (page) {
      reports.insert(reports.end(), page->replicas.begin(), page->replicas.end());
      if (page->more) return ask(node, GroupId(page->replicas.back().group.value + 1));
      insert_id(answered, node);
    }
    if (--open == 0) done(std::move(answered), std::move(reports));
  }

  NodeContext& context;
  size_t open = 0;
  std::vector<NodeId> answered;
  std::vector<ReplicaReport> reports;
  Callback<void(std::vector<NodeId>, std::vector<ReplicaReport>)> done;
};

}  // namespace

void report_replicas(NodeContext& context, GroupId from, Callback<void(ReplicaReports)> done) {
  auto page = std::make_shared<Page>();
  page->done = std::move(done);
  context.list_replicas([&context, from, page](const std::vector<host::ReplicaStatus>& all) {
    std::vector<ReplicaReport>& reports = page->reports.replicas;
    for (const host::ReplicaStatus& status : all) {
      if (status.group < from || status.group == registry::kRegistryGroup) continue;
      page->reports.more = reports.size() == kPageMax;
      if (page->reports.more) break;
      const raft::ConfState& conf = status.raft.conf_state;
      reports.push_back({status.group,
                         status.raft.id,
                         conf.voters,
                         conf.voters_outgoing,
                         conf.learners,
                         status.last_term,
                         status.last_index,
                         0,
                         {},
                         {}});
    }
    for (size_t i = 0; i < reports.size(); ++i) {
      if (!is_range_group(reports[i].group)) continue;
      ++page->open;
      read_local_range(context, reports[i].group, [page, i](const Result<LocalRange>& local) {
        if (local) {
          ReplicaReport& report = page->reports.replicas[i];
          report.version = local->descriptor.version;
          report.start = local->descriptor.start;
          report.end = local->descriptor.end;
        }
        page->close_one();
      });
    }
    page->close_one();
  });
}

void collect_reports(NodeContext& context, std::vector<NodeId> nodes,
                     Callback<void(std::vector<NodeId>, std::vector<ReplicaReport>)> done) {
  auto collection = std::make_shared<Collection>(context);
  collection->done = std::move(done);
  collection->open = nodes.size();
  for (const NodeId node : nodes) collection->ask(node, GroupId());
}

}  // namespace multiraft::cluster

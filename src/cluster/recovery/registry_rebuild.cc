// Adds the groups that the replicas report to a registry that lacks them.

#include <algorithm>
#include <iterator>
#include <utility>

#include "base/cluster_version.h"
#include "cluster/common/roll_call.h"
#include "cluster/recovery/command_queue.h"
#include "cluster/recovery/group_recovery.h"

namespace multiraft::cluster {
namespace {

/// For begin_rebuild(), once the registry has all that the replicas know.
void fill_holes(NodeContext& context, const std::optional<registry::Requester>& requester,
                const std::vector<NodeId>& answered, const std::vector<ReplicaReport>& reports,
                Callback<void(Status)> done) {
  const auto view = context.view();
  CommandQueue commands;
  if (has_feature(view->cluster_version(), Feature::kRecoveryRemovals) &&
      answered == registered_nodes(*view) && !is_recovery_under_way(*view, answered)) {
    RecoveryPlan plan = plan_recovery(*view, {}, answered, reports);
    if (plan.gone.empty() && plan.groups.empty())
      commands.assign(plan.gaps.begin(), plan.gaps.end());
  }
  propose_all(context, requester, std::move(commands), std::move(done));
}

}  // namespace

void begin_rebuild(NodeContext& context, bool dry_run,
                   const std::optional<registry::Requester>& requester,
                   Callback<void(RebuildResult)> done) {
  context.read_barrier([&context, dry_run, requester,
                        reply = std::move(done)](const Status& fresh) mutable {
    if (!fresh) return reply({fresh, {}, {}});
    const std::vector<NodeId> nodes = registered_nodes(*context.view());
    auto on_reports = [&context, dry_run, requester, nodes, reply = std::move(reply)](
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
      propose_all(context, requester, std::move(commands),
                  [&context, requester, answered, reports,
                   finish = std::move(finish)](const Status& learned) mutable {
                    if (!learned) return finish(learned);
                    fill_holes(context, requester, answered, reports, std::move(finish));
                  });
    };
    collect_reports(context, nodes, std::move(on_reports));
  });
}

}  // namespace multiraft::cluster

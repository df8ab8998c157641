// Adds the groups that the replicas report to a registry that lacks them.

#include <algorithm>
#include <iterator>
#include <utility>

#include "base/assert.h"
#include "base/feature.h"
#include "cluster/common/roll_call.h"
#include "cluster/recovery/command_queue.h"
#include "cluster/recovery/group_recovery.h"
#include "cluster/recovery/survey.h"

namespace multiraft::cluster {
namespace {

/// Returns no commands while a node is silent, or while groups need a recovery.
Result<CommandQueue> commands_for_holes(const Survey& survey, const registry::RegistryView& current,
                                        uint64_t now_ms) {
  const registry::RegistryView& view = *survey.view;
  if (!has_feature(view.cluster_version(), Feature::kRecoveryRemovals) ||
      survey.answered != registered_nodes(view) || is_recovery_under_way(view, survey.answered)) {
    return CommandQueue();
  }
  const RecoveryPlan plan =
      plan_recovery(view, {}, survey.answered, survey.reports, survey.remnants);
  if (plan.gaps.empty() || !plan.gone.empty() || !plan.groups.empty()) return CommandQueue();
  if (is_outdated(survey, current) || !survey.knows_remnants ||
      plan.gaps_ready < plan.gaps.size()) {
    return Status(StatusCode::kUnavailable,
                  "the groups are registered, but some keys have no range yet, because a recovery "
                  "is still working on their copies: repeat the request in a moment");
  }
  MR_ASSERT_MSG(plan.silent.empty(), "a silent node may have these keys");
  CommandQueue commands;
  for (size_t i = 0; i < plan.gaps.size(); ++i) {
    commands.emplace_back(command_for_gap(view, plan, i, now_ms));
  }
  return commands;
}

/// For begin_rebuild(), once the registry has all that the replicas know.
void fill_holes(NodeContext& context, Remnants& remnants,
                const std::optional<registry::Requester>& requester, Callback<void(Status)> done) {
  auto on_survey = [&context, requester, done = std::move(done)](Survey survey) mutable {
    context.read_barrier([&context, requester, survey = std::move(survey),
                          done = std::move(done)](const Status& fresh) mutable {
      if (!fresh) return done(fresh);
      Result<CommandQueue> commands =
          commands_for_holes(survey, *context.view(), context.unix_ms());
      if (!commands) return done(commands.status());
      propose_all(context, requester, std::move(*commands), std::move(done));
    });
  };
  const auto view = context.view();
  take_survey(context, remnants, view, registered_nodes(*view), /*is_dry_run=*/false,
              std::move(on_survey));
}

}  // namespace

void begin_rebuild(NodeContext& context, Remnants& remnants, bool dry_run,
                   const std::optional<registry::Requester>& requester,
                   Callback<void(RebuildResult)> done) {
  context.read_barrier([&context, &remnants, dry_run, requester,
                        reply = std::move(done)](const Status& fresh) mutable {
    if (!fresh) return reply({fresh, {}, {}});
    const std::vector<NodeId> nodes = registered_nodes(*context.view());
    auto on_reports = [&context, &remnants, dry_run, requester, nodes, reply = std::move(reply)](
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
                  [&context, &remnants, requester, is_complete = answered == nodes,
                   finish = std::move(finish)](const Status& learned) mutable {
                    if (!learned || !is_complete) return finish(learned);
                    fill_holes(context, remnants, requester, std::move(finish));
                  });
    };
    collect_reports(context, nodes, std::move(on_reports));
  });
}

}  // namespace multiraft::cluster

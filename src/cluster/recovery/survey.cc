#include "cluster/recovery/survey.h"

#include <algorithm>
#include <utility>

#include "base/assert.h"
#include "base/sorted_ids.h"

namespace multiraft::cluster {

void take_survey(NodeContext& context, Remnants& remnants,
                 std::shared_ptr<const registry::RegistryView> view, std::vector<NodeId> nodes,
                 bool is_dry_run, Callback<void(Survey)> done) {
  auto on_reports = [&remnants, is_dry_run, view = std::move(view), done = std::move(done)](
                        const std::vector<NodeId>& answered,
                        std::vector<ReplicaReport> reports) mutable {
    MR_ASSERT(is_id_set(answered));
    auto finish = [survey = Survey{view, answered, std::move(reports)},
                   done = std::move(done)](Result<ReplicaReports> found) mutable {
      survey.knows_remnants = found.is_ok();
      if (found) survey.remnants = std::move(found->replicas);
      done(std::move(survey));
    };
    // A range saves its remnant before it drops the keys, so in this order one of the two is seen.
    remnants.collect(answered, is_dry_run, std::move(finish));
  };
  collect_reports(context, std::move(nodes), std::move(on_reports));
}

bool is_outdated(const Survey& survey, const registry::RegistryView& current) {
  return std::ranges::any_of(survey.view->groups(), [&](const auto* before) {
    const registry::GroupRecord* after = current.group(before->id);
    return after && after->founders != before->founders;
  });
}

}  // namespace multiraft::cluster

// Conditional changes while an upgrade is held below Feature::kConditionalChanges.
//
// Older replicas cannot decode a precondition, so the receiving node checks it. That catches every
// change that was acknowledged before the request, but not one that runs at the same time.

#include <string>
#include <utility>

#include "base/feature.h"
#include "service/node_administration.h"
#include "service/node_service.h"

namespace multiraft::service {

void NodeAdministration::start_after_local_check(registry::RegistryCommand command,
                                                 const ChangeOptions& options, Started done) {
  read_registry([this, command = std::move(command), options,
                 done = std::move(done)](const Status& read) mutable {
    const auto view = context_.controller->view();
    cluster::ChangeResult refusal;
    if (!read || view->empty()) {
      refusal.status = {StatusCode::kUnavailable,
                        "this node cannot read the registry (group 0) to check the ETag; see "
                        "multiraftctl health"};
      return done(std::move(refusal));
    }
    if (std::string why = registry::unmet_precondition(*view, command); !why.empty()) {
      refusal.status = {StatusCode::kConflict, std::move(why)};
      refusal.reason = "precondition_failed";
      return done(std::move(refusal));
    }
    if (!has_feature(view->cluster_version(), Feature::kConditionalChanges)) {
      registry::remove_precondition(command);
    }
    context_.controller->change(std::move(command), options, executor_, std::move(done));
  });
}

}  // namespace multiraft::service

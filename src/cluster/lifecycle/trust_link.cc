#include "cluster/lifecycle/trust_link.h"

#include "base/cluster_version.h"

#include <string>
#include <utility>

namespace multiraft::cluster {

/// The certificate can be replaced at any time, so the link looks at it regularly.
void TrustLink::start() {
  if (!options_.on_trust_records) return;
  update();
  context_.after(env::kSecond, [this] { start(); });
}

void TrustLink::update() {
  if (!options_.on_trust_records) return;
  const std::shared_ptr<const registry::RegistryView> view = context_.view();
  if (view->empty()) return;
  if (!is_confirmed_) return confirm();
  if (view->keys() != keys_ || view->stores() != stores_) {
    keys_ = view->keys();
    stores_ = view->stores();
    options_.on_trust_records(*view);
  }
  report_key(*view);
}

/// After a start the registry may be older than it was before, because the commit index is not
/// synced. It also lacks whatever was withdrawn while the node was down.
void TrustLink::confirm() {
  if (context_.registry_state.leader == raft::kNoReplica) return;
  if (std::exchange(is_confirming_, true)) return;
  context_.read_barrier([this](const Status& status) {
    is_confirmed_ = status.is_ok();
    if (is_confirmed_) return update();
    context_.after(context_.timing.heartbeat_ns, [this] {
      is_confirming_ = false;
      update();
    });
  });
}

void TrustLink::report_key(const registry::RegistryView& view) {
  const registry::NodeRecord* self = view.node(context_.self);
  if (is_reporting_ || !self || self->uuid != context_.uuid) return;
  if (!has_feature(view.cluster_version(), Feature::kRevocations)) return;
  const std::string key = options_.certificate_key();
  const registry::NodeKeys* known = view.keys()->keys_of(context_.self);
  if (known && known->fingerprints.back() == key) return;
  is_reporting_ = true;
  context_.propose(registry::SetNodeKey{context_.self, context_.uuid, key}, [this](const Outcome&) {
    context_.after(context_.timing.heartbeat_ns, [this] { is_reporting_ = false; });
  });
}

}  // namespace multiraft::cluster

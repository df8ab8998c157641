#include "cluster/lifecycle/registration.h"

#include <algorithm>
#include <utility>

#include "base/coverage.h"
#include "base/feature.h"
#include "cluster/lifecycle/version_hold.h"
#include "nodes/node_table.h"

namespace multiraft::cluster {

bool Registration::check_version(const registry::RegistryView& view) {
  const uint32_t version = view.cluster_version();
  if (unsupported_) return false;
  if (version == 0) return true;
  if (!options_.versions.contains(version)) {
    MR_COVERAGE("meta: the cluster's version is not supported");
    unsupported_ = true;
    context_.listener.on_unsupported(
        {StatusCode::kUnsupported, version_conflict(context_.self, options_.versions, version)});
    return false;
  }
  context_.host.transport().nodes().versions().on_cluster_version(version);
  const uint32_t hold = options_.hold_cluster_version;
  if (hold != 0 && hold < version && !std::exchange(is_late_hold_noted_, true)) {
    context_.log(raft::LogLevel::kWarn,
                 "-hold_cluster_version=" + std::to_string(hold) +
                     " cannot lower the cluster version, which is " + std::to_string(version) +
                     ". Do not downgrade to a release that lacks this version");
  }
  if (hold == version && !std::exchange(is_hold_noted_, true)) {
    context_.log(raft::LogLevel::kInfo,
                 "this node holds the cluster version at " + std::to_string(version));
  }
  // An older program must refuse the state directory before it opens anything.
  if (must_save_version(hold, files_.facts().cluster_version, version)) {
    context_.log(raft::LogLevel::kInfo,
                 "the cluster works with version " + std::to_string(version));
    files_.change([version](state_dir::SavedIdentity& facts) { facts.cluster_version = version; },
                  [this, version] {
                    if (options_.on_version_saved) options_.on_version_saved(version);
                  });
  }
  return true;
}

void Registration::raise_version() {
  const std::shared_ptr<const registry::RegistryView> view = context_.view();
  if (raising_ || !context_.leads_registry() || view->nodes().empty()) return;
  VersionRange common = view->nodes().front().versions;
  for (const registry::NodeRecord& node : view->nodes()) {
    common.min = std::max(common.min, node.versions.min);
    common.max = std::min(common.max, node.versions.max);
  }
  if (!common.is_valid() || common.max <= view->cluster_version()) return;
  raising_ = true;
  context_.propose(registry::RaiseClusterVersion{common.max}, [this](const Outcome&) {
    context_.after(raise_backoff_.next_ns(context_.random), [this] {
      raising_ = false;
      raise_version();
    });
  });
}

/// The first command of a new cluster. If the log already contains it but it is not applied yet,
/// this one is refused, which does no harm.
void Registration::bootstrap() {
  if (bootstrapping_ || !context_.leads_registry() || !context_.view()->empty()) return;
  bootstrapping_ = true;
  registry::Bootstrap command;
  command.cluster = files_.facts().cluster;
  command.node = context_.self;
  command.uuid = context_.uuid;
  command.raft_address = options_.raft_address;
  command.api_address = options_.api_address;
  command.initial_group = options_.initial_group;
  command.versions = versions_under_hold(options_.versions, options_.hold_cluster_version, 0);
  context_.propose(command, [this](const Outcome& outcome) {
    bootstrapping_ = false;
    if (outcome && outcome->code == registry::RegistryCode::kInvalid) {
      context_.listener.on_refused(outcome->status());
      return;
    }
    if (!outcome) {
      context_.after(bootstrap_backoff_.next_ns(context_.random), [this] { bootstrap(); });
    }
  });
}

const placement::Labels& Registration::labels() {
  if (labels_) return *labels_;
  NodeLoad load;
  if (options_.placement.describe) options_.placement.describe(load);
  const Result<placement::Labels> parsed = placement::Labels::parse(load.labels);
  return labels_.emplace(parsed ? *parsed : placement::Labels());
}

void Registration::publish() {
  const std::shared_ptr<const registry::RegistryView> view = context_.view();
  const registry::NodeRecord* self = view->node(context_.self);
  if (publishing_ || !self || self->uuid != context_.uuid) return;
  const VersionRange versions = versions_under_hold(
      options_.versions, options_.hold_cluster_version, view->cluster_version());
  registry::RegistryCommand command;
  if (self->raft_address != options_.raft_address || self->api_address != options_.api_address ||
      self->versions != versions) {
    command = registry::UpdateNode{context_.self, context_.uuid, options_.raft_address,
                                   options_.api_address, versions};
  } else if (self->etcd_host != options_.etcd_host &&
             has_feature(view->cluster_version(), Feature::kStores)) {
    command = registry::SetEtcdHost{context_.self, context_.uuid, options_.etcd_host};
  } else if (has_feature(view->cluster_version(), Feature::kZones) && self->labels != labels()) {
    command = registry::SetNodeLabels{context_.self, context_.uuid, labels().to_string()};
  } else {
    publish_backoff_.reset();
    return;
  }
  publishing_ = true;
  // Others learn this node's address from the connections that it makes. So the leader can be
  // reached sooner or later and will register it.
  context_.propose(command, [this](const Outcome&) {
    context_.after(publish_backoff_.next_ns(context_.random), [this] {
      publishing_ = false;
      publish();
    });
  });
}

}  // namespace multiraft::cluster

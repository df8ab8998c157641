#pragma once
// Keeps the node's own record in the registry up to date, and raises the version of the cluster.

#include <optional>

#include "base/backoff.h"
#include "cluster/common/node_context.h"
#include "cluster/common/node_files.h"
#include "cluster/controller.h"

namespace multiraft::cluster {

/// On the controller's executor. Methods may be called at any time and do only what is necessary.
class Registration {
 public:
  Registration(NodeContext& context, NodeFiles& files, const ControllerOptions& options)
      : context_(context),
        files_(files),
        options_(options),
        bootstrap_backoff_(options.heartbeat_ns / 5, options.election_ns),
        publish_backoff_(options.heartbeat_ns, 10 * options.election_ns),
        raise_backoff_(options.heartbeat_ns, 10 * options.election_ns) {}

  /// Proposes the first command of a new cluster, at the node that founds it.
  void bootstrap();
  /// Updates the node's record if it was started with other addresses, labels or another binary.
  void publish();
  /// At the leader of group 0: raises the version when every registered node supports a newer one.
  void raise_version();
  /// False if the cluster has a version that this program does not support. The node then ends
  /// before it processes data that it may not understand.
  bool check_version(const registry::RegistryView& view);

 private:
  const placement::Labels& labels();

  NodeContext& context_;
  NodeFiles& files_;
  const ControllerOptions& options_;
  std::optional<placement::Labels> labels_;  ///< They do not change while the node runs.
  bool bootstrapping_ = false;
  bool publishing_ = false;
  bool raising_ = false;
  bool unsupported_ = false;
  bool is_hold_noted_ = false;
  bool is_late_hold_noted_ = false;
  Backoff bootstrap_backoff_;
  Backoff publish_backoff_;
  Backoff raise_backoff_;
};

}  // namespace multiraft::cluster

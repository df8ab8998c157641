#pragma once
// Connects the security of a node with the registry: reports the key of the node's certificate, and
// passes on the records that decide who is admitted.

#include <memory>

#include "cluster/common/node_context.h"
#include "cluster/controller.h"

namespace multiraft::cluster {

/// On the controller's executor. Does nothing on a node without security.
class TrustLink {
 public:
  TrustLink(NodeContext& context, const ControllerOptions& options)
      : context_(context), options_(options) {}

  void start();
  /// Call it when the registry or the leader of group 0 has changed.
  void update();

 private:
  void confirm();
  void report_key(const registry::RegistryView& view);

  NodeContext& context_;
  const ControllerOptions& options_;
  bool is_confirming_ = false;
  bool is_confirmed_ = false;
  bool is_reporting_ = false;
  // -- What was passed on last.
  std::shared_ptr<const registry::KeyTable> keys_;
  std::shared_ptr<const registry::RegistryView::Stores> stores_;
};

}  // namespace multiraft::cluster

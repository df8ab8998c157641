#pragma once
// Connects the security of a node with the registry: reports the key of the node's certificate,
// passes on the records that decide who is admitted, and says when they are out of date.

#include <cstddef>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "cluster/common/messages.h"
#include "cluster/common/node_context.h"
#include "cluster/controller.h"
#include "cluster/lifecycle/registry_lag.h"
#include "cluster/lifecycle/registry_lease.h"

namespace multiraft::cluster {

/// On the controller's executor. Does nothing on a node without security.
class TrustLink {
 public:
  TrustLink(NodeContext& context, const ControllerOptions& options);

  bool is_secure() const { return lag_ != nullptr; }
  void start();
  /// Ends its thread. Blocks; not on the controller's executor.
  void close();
  /// Call it when the registry or the leader of group 0 has changed.
  void update();
  /// Makes the node refuse the keys that the response to its join has listed, then calls `done`.
  void adopt_revoked_keys(std::vector<std::string> keys, Task done);

  // -- Requests of other nodes (common/messages.h).
  void on_notice(NodeId from, RegistryMark mark);
  /// Succeeds once this node enforces every change that was committed before the call.
  void check_enforcement(Callback<void(Result<Silences>)> done);
  /// True for the failure of that check on a node that refuses users until it has caught up.
  static bool is_refusing_users(const Status& failure);
  /// The silences also list recently removed nodes. One that knew of its removal has this value.
  static constexpr uint32_t kKnowsOfRemoval = UINT32_MAX;

 private:
  void watch();
  void look();
  void confirm();
  void pass_on(const registry::RegistryView& view);
  void report_key(const registry::RegistryView& view);
  void require_old_changes(const registry::RegistryView& view);
  void announce(const registry::RegistryView& view, size_t nodes_max);
  void verify_notices();
  void renew_lease(const registry::RegistryView& view);
  void end_lease_if_leaving(const registry::RegistryView& view);
  void tell_leaving_nodes(const registry::RegistryView& view);
  void note_departures(const registry::RegistryView& view);
  void note_contacts();
  Silences silences();
  env::MonotonicTime since_boot() { return context_.env.clock().now_since_boot(); }
  /// Calls `done` with true once the condition holds, or with false at the deadline.
  void poll(Callback<bool()> condition, env::MonotonicTime deadline, Callback<void(bool)> done);

  NodeContext& context_;
  const ControllerOptions& options_;
  /// Shared with the security of the node, which may outlive this object.
  std::shared_ptr<RegistryLag> lag_;
  std::unique_ptr<env::Executor> watchdog_;
  env::MonotonicTime watched_until_{INT64_MAX};  ///< Belongs to the watchdog's thread.
  bool is_confirming_ = false;
  bool is_confirmed_ = false;
  bool is_reporting_ = false;
  bool is_verifying_ = false;
  // -- What was passed on last.
  std::shared_ptr<const registry::KeyTable> keys_;
  std::shared_ptr<const registry::RegistryView::Stores> stores_;
  std::shared_ptr<const auth::UserTable> users_;
  // -- For notices.
  RegistryMark required_;  ///< The state that every node should have by now.
  RegistryMark aging_;     ///< The next such state, unless one changes access before.
  int aging_looks_ = 0;
  size_t next_node_ = 0;
  // -- For the lease.
  bool is_renewing_ = false;
  env::MonotonicTime read_at_;  ///< When the latest successful read of group 0 began.
  LastContacts notices_;
  LastContacts pulses_;
  // -- For removals.
  struct Departure {
    env::MonotonicTime heard_at;
    env::MonotonicTime removed_at;
  };
  std::map<NodeId, Departure> departures_;
  std::map<NodeId, bool> leaving_;  ///< True once the node has acknowledged that it is leaving.
  env::MonotonicTime staying_at_;   ///< When this node last saw that it was not leaving.
};

}  // namespace multiraft::cluster

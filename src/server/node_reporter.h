#pragma once
// Turns the events of a node into log lines and exit statuses.

#include <map>
#include <string>
#include <string_view>
#include <utility>

#include "base/mutex.h"
#include "node/node.h"
#include "server/server.h"

namespace multiraft::server {

/// Only an error of the disk itself means a failed disk. Memory or descriptors may simply be used
/// up, which a new process solves.
ExitStatus status_of_fatal(StatusCode code);

/// Thread-safe. on_fatal() ends the process at once; other failures ask for an orderly stop.
class NodeReporter final : public node::NodeListener {
 public:
  NodeReporter(env::Clock& clock, ShutdownRequest& shutdown_request)
      : clock_(clock), shutdown_request_(shutdown_request) {}

  void on_removed() override;
  void on_replaced(const Status& status) override { stop_for("replaced", status); }
  void on_other_cluster(const Status& status) override {
    stop_for("state directory of another cluster", status);
  }
  void on_unsupported(const Status& status) override { stop_for("version of the cluster", status); }
  void on_force_refused(const Status& status) override { stop_for("new registry refused", status); }
  void on_refused(const Status& status) override {
    stop_for("join refused", status, ExitStatus::kJoinRefused);
  }
  void on_state_rollback(const Status&) override { shutdown_request_.request_rejoin(); }
  void on_fatal(const Status& status) override;
  void on_node_down(NodeId node) override;
  void on_disk_state(host::DiskState state, const std::string& text) override;
  void log(raft::LogLevel level, std::string_view text) override;

 private:
  void stop_for(std::string_view event, const Status& status,
                ExitStatus exit = ExitStatus::kStateDirectory);

  env::Clock& clock_;
  ShutdownRequest& shutdown_request_;
  Mutex down_mutex_;
  std::map<NodeId, env::MonotonicTime> reported_down_ MR_GUARDED_BY(down_mutex_);
};

}  // namespace multiraft::server

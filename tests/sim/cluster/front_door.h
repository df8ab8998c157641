#pragma once
// The HTTP interface of one simulated process: the rest::RestServer of the server, on a network
// that is separate from that of Raft.

#include <cstdint>
#include <memory>
#include <optional>
#include <string>

#include "env/sim/sim_network.h"
#include "node/kv_node.h"
#include "rest/rest_server.h"
#include "sim_security.h"

namespace multiraft::sim {

inline constexpr uint16_t kApiPort = 8080;

struct FrontDoorSettings {
  env::SimNetwork* network = nullptr;  ///< Must outlive the node.
  bool is_secure = false;
  http::Limits limits;
};

/// Call it only from outside of the scheduler's tasks. It must outlive the node.
class FrontDoor {
 public:
  FrontDoor(env::Environment& env, const std::string& host, const FrontDoorSettings& settings);
  ~FrontDoor();

  /// For the options of the node. nullopt if it is not secure.
  std::optional<cluster::SecurityHooks> security_hooks();
  /// Call it after the node has started.
  Status open(node::KvNode& node);
  /// Stops the server as SIGTERM does, but without a grace period, and then stops the node.
  void stop(node::KvNode& node);
  /// Call it after the process has ended, and before the node is destroyed. Resets the connections
  /// that are still open.
  void crash();

  /// Only while it is open.
  http::ConnectionLoad load() const { return server_->load(); }

 private:
  class ApiEnvironment;

  const FrontDoorSettings settings_;
  const std::unique_ptr<ApiEnvironment> env_;
  std::optional<SimSecurity> security_;
  std::unique_ptr<rest::RestServer> server_;
};

}  // namespace multiraft::sim

#pragma once
// All stores of a node: groups that speak the etcd v3 API. See README.md.
//
// It follows the registry and the replicas, and offers a grpc::Service for each store that has its
// state here. It also runs on a node without ports, because leaders end leases and sweep.

#include <array>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "env/env.h"
#include "grpc/call.h"
#include "kv/store.h"
#include "multiraft/types.h"

namespace multiraft::host {
class NodeHost;
}
namespace multiraft::registry {
class RegistryView;
}
namespace multiraft::admission {
class Controller;
}

namespace multiraft::etcd {

using RegistrySource = std::function<std::shared_ptr<const registry::RegistryView>()>;

struct StoresOptions {
  /// A replica begins to take calls, or (null) is about to go. It is called again whenever
  /// Service::hands_over() or is_starting() changes. On the group's worker.
  std::function<void(GroupId, grpc::Service*)> on_service;
  /// At the start, and whenever the record of any store has changed. On the worker of group 0.
  std::function<void(const std::shared_ptr<const registry::RegistryView>&)> on_registry;

  /// Memory for watchers and waiting calls. One store may take a quarter of it.
  size_t bytes_max = size_t{256} << 20;
  /// Memory for responses under construction. A single response may use half of it.
  size_t response_bytes_max = size_t{384} << 20;
  size_t watchers_per_store_max = 100'000;
  /// Of all replicas on this node. Beyond it, the node refuses grants.
  size_t leases_max = 1'000'000;
};

/// What stores use of their node. All of it must exist until Stores::stop() has returned.
struct StoresNode {
  NodeId id;
  host::NodeHost* host = nullptr;
  admission::Controller* admission = nullptr;
  RegistrySource registry;
  int64_t election_ns = 0;
  int64_t request_timeout_ns = 0;
  /// Says what the node waits for while the cluster version is too low for serving, or while it
  /// lacks the epoch of a start from copies. Any thread.
  std::function<std::optional<std::string>()> version_wait = [] { return std::nullopt; };
  /// The cluster's time since 1970; see nodes::ClusterClock. Any thread.
  std::function<int64_t()> cluster_time_ns = [] { return int64_t{0}; };
};

/// For metrics; of this node only.
struct StoresStats {
  // -- Now.
  uint64_t stores = 0;  ///< Replicas that take calls.
  uint64_t watchers = 0;
  uint64_t watchers_behind = 0;  ///< They read the history, or wait for their client.
  uint64_t leases = 0;
  uint64_t bytes_held = 0;      ///< Of StoresOptions::bytes_max.
  uint64_t response_bytes = 0;  ///< Of StoresOptions::response_bytes_max.
  // -- Since the start.
  uint64_t calls = 0;
  uint64_t calls_refused = 0;  ///< Calls, watchers and grants that met a limit.
  uint64_t proposals = 0;
  uint64_t proposals_repeated = 0;  ///< For a new leader.
  uint64_t proposals_timed_out = 0;
  uint64_t events_sent = 0;
  uint64_t leases_expired = 0;  ///< By this node as the leader.
};

/// Why a store has refused a call.
enum class Refusal : uint8_t { kQuota, kRate, kOverload, kCatchingUp };
/// The label of each reason in metrics, in the order of the enumeration.
inline constexpr std::array<std::string_view, 4> kRefusalNames = {"quota", "rate", "overload",
                                                                  "catching_up"};

/// A replica's state as it has applied it, and its calls since it was opened on this node.
struct StoreUsage {
  GroupId group;
  int64_t revision = 0;
  int64_t compacted = 0;
  uint64_t bytes = 0;
  uint64_t quota_bytes = 0;
  bool is_serving = false;
  uint64_t calls = 0;  ///< Includes the refused calls.
  std::array<uint64_t, kRefusalNames.size()> refusals{};
};

class Stores {
 public:
  /// `env` must outlive it.
  static std::unique_ptr<Stores> create(env::Environment& env, StoresOptions options);
  virtual ~Stores() = default;

  /// For kv::KvListeners. This object must outlive the engine.
  virtual kv::StoreMachine& machine() = 0;
  /// Once, when the host runs.
  virtual void start(StoresNode node) = 0;
  /// Ends all calls and all work, and waits for that. Not on a worker. Idempotent.
  virtual void stop() = 0;

  // -- Events of the host, as in host::HostListener. Also before start() and after stop().
  virtual void on_leadership(GroupId group, ReplicaId leader, Term term) = 0;
  virtual void on_applied(GroupId group) = 0;
  virtual void on_weak(GroupId group) = 0;

  /// What on_service() was last given; null if the store has no state here. On the group's worker,
  /// and valid until the end of the task.
  virtual grpc::Service* service_of(GroupId group) = 0;

  // -- Any thread.
  virtual StoresStats stats() const = 0;
  virtual std::optional<StoreUsage> usage(GroupId group) const = 0;
  /// Of all replicas on this node, sorted by group.
  virtual std::vector<StoreUsage> usages() const = 0;
  /// The stores whose replica here has reached its quota, ascending.
  virtual std::vector<GroupId> full() const = 0;
};

/// For HostOptions::is_vital. A lease whose renewals are refused for its whole time to live ends
/// although its holder is alive.
bool is_vital(std::string_view command);

}  // namespace multiraft::etcd

#pragma once
// The parties among which a node divides its resources, and what each of them has used.

#include <array>
#include <atomic>
#include <cstddef>
#include <cstdint>
#include <map>
#include <memory>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "base/mutex.h"
#include "multiraft/types.h"

namespace multiraft::admission {

enum class Resource : uint8_t {
  kMemory,
  kConnections,  ///< Those of clients, and those to other nodes for their requests.
  kWorker,       ///< The time of a worker.
  kPool,         ///< The threads that may wait for the disk.
  kLockWaits,    ///< Places in the queue of a locked key.
  kLocks,        ///< Memory for the locks of transactions.
  kWrites,       ///< Places among the writes that wait for a group's log.
  kRequests,     ///< Places among the requests in progress.
};
/// The label of each resource in metrics, in the order of the enumeration.
inline constexpr std::array<std::string_view, 8> kResourceNames = {
    "memory", "connections", "worker", "pool", "lock_waits", "locks", "writes", "requests"};

/// The counters behind one label in metrics. Thread-safe.
struct Usage {
  std::atomic<uint64_t> memory_bytes{0};
  std::array<std::atomic<uint64_t>, kResourceNames.size()> denials{};
  std::atomic<uint64_t> paced_writes{0};
  std::atomic<uint64_t> paced_ns{0};  ///< The sum of their delays.
};

/// Thread-safe.
class Tenant {
 public:
  static constexpr std::string_view kUserPrefix = "user:";
  static constexpr size_t kNameBytesMax = 256;  ///< For a name that another node sends.

  Tenant(uint64_t id, std::string name, std::shared_ptr<Usage> usage)
      : id_(id), name_(std::move(name)), usage_(std::move(usage)) {}

  /// Queues order tenants by this number and not by address, so that a simulation is repeatable.
  uint64_t id() const { return id_; }
  /// The same on every node.
  const std::string& name() const { return name_; }
  Usage& usage() const { return *usage_; }
  void count_denial(Resource resource) const {
    usage_->denials[static_cast<size_t>(resource)].fetch_add(1, std::memory_order_relaxed);
  }

 private:
  const uint64_t id_;
  const std::string name_;
  const std::shared_ptr<Usage> usage_;
};

struct TenantStats {
  std::string label;
  uint64_t memory_bytes = 0;
  std::array<uint64_t, kResourceNames.size()> denials{};
  uint64_t paced_writes = 0;
  uint64_t paced_ns = 0;
};

/// One per node. Thread-safe. A tenant exists for as long as anybody refers to it.
class Tenants {
 public:
  /// Later tenants share the label "other" in metrics. They are still scheduled separately.
  static constexpr size_t kLabelsMax = 128;

  std::shared_ptr<Tenant> of_user(std::string_view name) {
    return find(std::string(Tenant::kUserPrefix).append(name));
  }
  std::shared_ptr<Tenant> of_store(GroupId group) { return find("store:" + to_string(group)); }
  /// Clients without credentials, and the program that embeds the node.
  std::shared_ptr<Tenant> anonymous() { return find("anonymous"); }
  /// The requests that other nodes forward without naming a tenant.
  std::shared_ptr<Tenant> peers() { return find("peers"); }
  /// The work that the node starts itself.
  std::shared_ptr<Tenant> background() { return find("background"); }

  /// Sorted by label.
  std::vector<TenantStats> stats() const;

 private:
  std::shared_ptr<Tenant> find(const std::string& name);

  mutable Mutex mutex_;
  std::map<std::string, std::weak_ptr<Tenant>> tenants_ MR_GUARDED_BY(mutex_);
  /// A label is never removed, so that its counters only grow.
  std::map<std::string, std::shared_ptr<Usage>> labels_ MR_GUARDED_BY(mutex_);
  size_t prune_at_ MR_GUARDED_BY(mutex_) = kLabelsMax;
  uint64_t last_id_ MR_GUARDED_BY(mutex_) = 0;
};

}  // namespace multiraft::admission

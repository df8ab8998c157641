#pragma once
// The stores of one worker. Gives each a Store while the registry names a replica on this node and
// that replica has a state. On the worker only.

#include <absl/container/btree_map.h>

#include <cstdint>
#include <memory>
#include <optional>
#include <utility>

#include "base/lifetime.h"
#include "etcd/store/context.h"
#include "etcd/store/store.h"
#include "etcd/store/timer.h"
#include "registry/view.h"

namespace multiraft::etcd {

class WorkerStores {
 public:
  WorkerStores(uint32_t worker, Context& context);

  /// Some record of a store may have changed.
  void follow_registry();
  /// Null if the store has no state here.
  Store* find(GroupId group);

  void on_leadership(GroupId group, ReplicaId leader, Term term);
  void on_applied(GroupId group);
  void on_weak(GroupId group);
  void on_replaced(GroupId group);
  /// The group's state machine is gone. Another one may follow, after a takeover.
  void on_closed(GroupId group);
  /// Also on another thread, once the worker has ended.
  void stop();

 private:
  struct Slot {
    std::shared_ptr<Store> store;
    uint64_t attempt = 0;   ///< The attempt to open it that is under way; 0: none.
    bool has_news = false;  ///< An event arrived during the attempt, so a failure is retried.
    std::optional<std::pair<ReplicaId, Term>> leadership;  ///< The last one reported.
  };

  const registry::StoreRecord* record_for(const registry::RegistryView& view, GroupId group,
                                          ReplicaId replica) const;
  void open(GroupId group, Slot& slot);
  void finish_opening(GroupId group, uint64_t attempt, ReplicaId replica,
                      const host::ReadPermit& permit);
  void update_leaving(Store& store);
  void update_stalled(Store& store);
  void close(Store& store);
  void look();

  const uint32_t worker_;
  Context& context_;
  absl::btree_map<GroupId, Slot> slots_;
  uint64_t attempts_ = 0;
  bool is_stalled_ = false;  ///< A disk or an engine of the node is stalled.
  /// Their replicas are gone, and they are closed in the next task.
  std::vector<std::shared_ptr<Store>> closing_;
  Timer look_timer_;
  Lifetime lifetime_;
};

}  // namespace multiraft::etcd

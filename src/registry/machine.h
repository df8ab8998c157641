#pragma once
// The registry as the state machine of group 0, and how other threads read it.

#include <atomic>
#include <memory>
#include <span>

#include "base/mutex.h"
#include "multiraft/state_machine.h"
#include "registry/registry.h"
#include "registry/view.h"

namespace multiraft::registry {

class RegistryStateMachine;

/// Holds the single registry of a node. All calls are for group 0 and come from its worker, or,
/// while it is not open, from any thread. view() may be used by everybody.
class RegistryEngine final : public StateMachineEngine {
 public:
  Result<std::unique_ptr<StateMachine>> open(GroupId group) override;
  Status destroy(std::span<const GroupId> groups) override;
  Status commit(uint32_t worker) override;
  void request_flush() override {}

  /// The newest published state.
  std::shared_ptr<const RegistryView> view() const {
    MutexLock lock(mutex_);
    return view_;
  }
  /// These take no lock.
  bool has_stores() const { return has_stores_; }
  bool has_unfinished_restore() const { return has_unfinished_restore_; }
  bool has_lost_keys() const { return has_lost_keys_; }
  bool has_differing_groups() const { return has_differing_groups_; }

 private:
  friend class RegistryStateMachine;

  void publish(std::shared_ptr<const RegistryView> view);

  mutable Mutex mutex_;
  std::shared_ptr<const RegistryView> view_ MR_GUARDED_BY(mutex_) =
      std::make_shared<const RegistryView>();
  std::atomic<bool> has_stores_{false};
  std::atomic<bool> has_unfinished_restore_{false};
  std::atomic<bool> has_lost_keys_{false};
  std::atomic<bool> has_differing_groups_{false};
  RegistryStateMachine* open_ = nullptr;
};

/// The state as of the last applied entry, in the format of backups. `machine` must have been
/// opened by a RegistryEngine.
std::unique_ptr<SnapshotReader> read_for_backup(const StateMachine& machine);

}  // namespace multiraft::registry

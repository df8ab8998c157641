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

/// The newest published state. Any thread.
class RegistryPublisher {
 public:
  std::shared_ptr<const RegistryView> view() const {
    MutexLock lock(mutex_);
    return view_;
  }
  void publish(std::shared_ptr<const RegistryView> view) {
    MutexLock lock(mutex_);
    view_.swap(view);
    has_stores_ = !view_->stores()->empty();
  }
  /// Takes no lock.
  bool has_stores() const { return has_stores_; }

 private:
  mutable Mutex mutex_;
  std::shared_ptr<const RegistryView> view_ MR_GUARDED_BY(mutex_) =
      std::make_shared<const RegistryView>();
  std::atomic<bool> has_stores_{false};
};

class RegistryEngine;

/// In memory: after a restart the host loads the last saved snapshot and replays the log.
class RegistryStateMachine final : public StateMachine {
 public:
  /// `engine` must outlive this object and have only one of them at a time.
  explicit RegistryStateMachine(RegistryEngine& engine);
  ~RegistryStateMachine() override;

  Status check(std::string_view command) const override;
  Status apply(std::span<const Command> commands, LogIndex last_index, Term last_term,
               std::span<ApplyResult> results) override;
  LogIndex applied_index() const override { return applied_index_; }
  Term applied_term() const override { return applied_term_; }
  LogIndex durable_index() const override { return {}; }
  bool in_memory() const override { return true; }
  Result<std::unique_ptr<SnapshotReader>> snapshot() override;
  Result<std::unique_ptr<SnapshotWriter>> restore(LogIndex index, Term term) override;
  Result<uint64_t> hash() override;

  /// Makes the applied commands visible to other threads.
  void publish();
  const RegistryView& state() const { return registry_.state(); }

 private:
  class Reader;
  class Writer;

  RegistryEngine& engine_;
  Registry registry_;
  LogIndex applied_index_;
  Term applied_term_;
  bool unpublished_ = false;
};

/// Holds the single registry of a node. All calls are for group 0 and come from its worker, or,
/// while it is not open, from any thread. view() may be used by everybody.
class RegistryEngine final : public StateMachineEngine {
 public:
  Result<std::unique_ptr<StateMachine>> open(GroupId group) override;
  Status destroy(std::span<const GroupId> groups) override;
  Status commit(uint32_t worker) override;
  void request_flush() override {}

  std::shared_ptr<const RegistryView> view() const { return publisher_.view(); }
  bool has_stores() const { return publisher_.has_stores(); }

 private:
  friend class RegistryStateMachine;

  RegistryPublisher publisher_;
  RegistryStateMachine* open_ = nullptr;
};

}  // namespace multiraft::registry

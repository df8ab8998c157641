#pragma once
// Ties the engine of a program to its state directory. A node deletes every state in its engine
// that its logs do not know, so with a wrong directory it would delete everything.

#include <memory>
#include <span>
#include <string>
#include <utility>
#include <vector>

#include "env/env.h"
#include "library/thread_access.h"
#include "multiraft/options.h"
#include "multiraft/state_machine.h"
#include "multiraft/status.h"

namespace multiraft::library {

/// An engine of this library that has a directory, where it can be marked.
class EngineOnDisk final : public StateMachineEngine {
 public:
  EngineOnDisk(std::unique_ptr<StateMachineEngine> engine, std::string directory)
      : engine_(std::move(engine)), directory_(std::move(directory)) {}
  ~EngineOnDisk() override {
    if (!threads_.check()) {
      [[maybe_unused]] const StateMachineEngine* const leaked = engine_.release();
    }
  }

  StateMachineEngine& engine() const { return *engine_; }
  const std::string& directory() const { return directory_; }

  Result<std::unique_ptr<StateMachine>> open(GroupId group) override {
    return engine_->open(group);
  }
  Status destroy(std::span<const GroupId> groups) override { return engine_->destroy(groups); }
  Result<std::vector<GroupId>> groups() override { return engine_->groups(); }
  Result<std::vector<Birth>> births() override { return engine_->births(); }
  void forget_birth(GroupId group) override { engine_->forget_birth(group); }
  Status commit(uint32_t worker) override { return engine_->commit(worker); }
  void request_flush() override { engine_->request_flush(); }
  Status keeps_up() const override { return engine_->keeps_up(); }

 private:
  const ThreadAccess threads_;
  std::unique_ptr<StateMachineEngine> engine_;
  const std::string directory_;
};

/// Options::state_machines, or the engine inside it.
StateMachineEngine& engine_of(const Options& options);

/// kConflict if the engine has data that does not belong to the state directory, or is of another
/// kind than the directory was made for. Writes nothing.
Status check_engine(env::FileSystem& fs, const Options& options);
/// Records that the two belong together. Call it when the state directory is locked.
Status bind_engine(env::Environment& env, const Options& options);

}  // namespace multiraft::library

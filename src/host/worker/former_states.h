#pragma once
// States of destroyed replicas that may still exist in the engines.

#include <map>
#include <memory>
#include <utility>
#include <vector>

#include "base/lifetime.h"
#include "base/task.h"
#include "env/env.h"
#include "host/listener.h"
#include "host/options.h"
#include "host/worker/state_remover.h"
#include "multiraft/status.h"
#include "multiraft/types.h"

namespace multiraft::host {

/// While a former state may still exist, its group number must not be used again: a new replica
/// with that number would take the old state for its own.
///
/// On the worker's thread. After the destructor no callback of this object is called.
class FormerStates {
 public:
  /// `fatal` is called if an engine has failed permanently.
  FormerStates(StateRemover& remover, const HostOptions& options, env::Environment& env,
               env::Executor& executor, HostListener& listener, Callback<void(const Status&)> fatal)
      : remover_(remover),
        options_(options),
        env_(env),
        executor_(executor),
        listener_(listener),
        fatal_(std::move(fatal)) {}
  FormerStates(const FormerStates&) = delete;
  FormerStates& operator=(const FormerStates&) = delete;

  /// True while the number of this group must not be used.
  bool has(GroupId group) const { return states_.contains(group); }
  /// Why a replica of this group cannot be created now; ok if !has().
  Status check_create(GroupId group) const;

  /// Blocks the group's number. drop() has to follow.
  void hold(GroupId group) { states_[group]; }
  /// Deletes the state, then frees the number. Repeated until it succeeds (the disk may be full).
  void drop(GroupId group);
  /// Deletes what an earlier replica may have left, before a new one is created. Tried once. `done`
  /// gets ok when the number may be used, or the reason why not.
  void clear(GroupId group, Callback<void(Status)> done);
  /// For a group that has(): calls `done` when its state is deleted or its creation has ended.
  void wait(GroupId group, Callback<void(Status)> done) {
    states_[group].waiting.push_back(std::move(done));
  }
  /// Answers everybody who waits, because the worker stops.
  void fail_all(const Status& status);

 private:
  struct State {
    bool creating = false;  ///< For a creation, which is not repeated.
    std::vector<Callback<void(Status)>> waiting;
    bool warned = false;
  };

  Callback<void(Status)> when_dropped(GroupId group);
  void dropped(GroupId group, const Status& status);

  StateRemover& remover_;
  const HostOptions& options_;
  env::Environment& env_;
  env::Executor& executor_;
  HostListener& listener_;
  Callback<void(const Status&)> fatal_;
  std::map<GroupId, State> states_;
  Lifetime lifetime_;
};

}  // namespace multiraft::host

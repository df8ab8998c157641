#include "host/worker/former_states.h"

#include <utility>

#include "base/coverage.h"

namespace multiraft::host {

Status FormerStates::check_create(GroupId group) const {
  const auto found = states_.find(group);
  if (found == states_.end()) return Status::ok();
  return {StatusCode::kUnavailable,
          found->second.creating ? "the group's replica is being created"
                                 : "the data of the group's former replica is still being deleted"};
}

void FormerStates::clear(GroupId group, Callback<void(Status)> done) {
  State& state = states_[group];
  state.creating = true;
  state.waiting.push_back(std::move(done));
  remover_.clear(options_.engine(group), group, when_dropped(group));
}

void FormerStates::drop(GroupId group) {
  states_[group];
  remover_.remove(options_.engine(group), group, when_dropped(group));
}

Callback<void(Status)> FormerStates::when_dropped(GroupId group) {
  auto report = [this, group](const Status& status) { dropped(group, status); };
  return env::posted_to(executor_, if_alive(lifetime_, report));
}

void FormerStates::dropped(GroupId group, const Status& status) {
  const auto found = states_.find(group);
  if (found == states_.end()) return;  // Removed by fail_all().
  State& state = found->second;
  if (status || state.creating) {
    std::vector<Callback<void(Status)>> waiting = std::move(state.waiting);
    states_.erase(found);
    for (auto& done : waiting) done(status);
    return;
  }
  const StatusCode code = status.code();
  if (code != StatusCode::kNoSpace && code != StatusCode::kOverloaded) return fatal_(status);
  MR_COVERAGE("removal of a state is tried again");
  if (code == StatusCode::kNoSpace && !std::exchange(state.warned, true)) {
    listener_.log(
        raft::LogLevel::kWarn,
        "group " + to_string(group) +
            ": the data of a removed replica cannot be deleted yet; the node tries again: " +
            status.message());
  }
  executor_.run_at(env_.clock().now() + options_.heartbeat_ns,
                   [this, watch = lifetime_.watch(), group] {
                     if (!watch.ended() && has(group)) drop(group);
                   });
}

void FormerStates::fail_all(const Status& status) {
  for (auto& [group, state] : std::exchange(states_, {})) {
    for (auto& done : state.waiting) done(status);
  }
}

}  // namespace multiraft::host

#pragma once
// The service `backup follow` on one machine.

#include <cstdint>
#include <optional>
#include <string>

#include "scene.h"
#include "tool.h"

namespace multiraft::backup_sim {

/// Starts the command again whenever it has ended, as systemd does.
class AgentService {
 public:
  AgentService(Scene& scene, const Site& site, std::string name);

  /// Blocks until the scene is over or the service is removed, and its last process has ended.
  void run();
  /// SIGKILL, SIGTERM and SIGSTOP. The next process starts after `downtime_ns` at the earliest.
  void kill(int64_t downtime_ns);
  void terminate(int64_t downtime_ns);
  void suspend(int64_t duration_ns);
  /// Kills it, and waits until run() has returned.
  void remove();
  const std::string& name() const { return name_; }
  bool has_run_for(int64_t duration_ns) const {
    return tool_ != nullptr && scene_.now_ns() - tool_->started_ns() >= duration_ns;
  }

  Machine machine;
  // -- For the next process.
  int64_t keep_ns;
  std::string adopted_epoch;
  /// How the last process has ended, if it has exited with status 4.
  std::optional<std::string> refusal;

 private:
  enum class State : uint8_t { kRunning, kRemoving, kEnded };

  std::string command_line() const;
  void run_process();
  /// The agent that the cluster's record names, or empty text.
  std::string holder_of_turn() const;

  Scene& scene_;
  const Site& site_;
  const std::string name_;
  State state_ = State::kRunning;
  int64_t down_until_ns_ = 0;
  // -- The current process.
  Tool* tool_ = nullptr;                  ///< Null between two processes.
  std::string id_;                        ///< Empty until it has asked for the turn.
  std::optional<int64_t> terminated_ns_;  ///< Only if it had the turn then.
  bool has_lost_turn_ = false;            ///< To another agent, since then.
};

}  // namespace multiraft::backup_sim

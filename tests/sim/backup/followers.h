#pragma once
// The service `backup follow` on one machine.

#include <cstdint>
#include <functional>
#include <string>

#include "scene.h"

namespace multiraft::backup_sim {

/// Starts the real follower again whenever it has ended, as systemd does.
class FollowerService {
 public:
  FollowerService(Scene& scene, std::string name);

  /// Blocks until the scene is over, and the last process has been killed.
  void run();
  /// SIGKILL, SIGTERM and SIGSTOP. The next process starts after `downtime_ns` at the earliest.
  void kill(int64_t downtime_ns);
  void terminate(int64_t downtime_ns);
  void suspend(int64_t duration_ns);
  const std::string& name() const { return name_; }
  bool has_run_for(int64_t duration_ns) const {
    return process_ != nullptr && scene_.now_ns() - started_ns_ >= duration_ns;
  }

  Machine machine;
  int64_t keep_ns;  ///< For the next process.

 private:
  void run_process();

  Scene& scene_;
  const std::string name_;
  int64_t started_ns_ = 0;
  int64_t down_until_ns_ = 0;
  // -- Null between two processes.
  Process* process_ = nullptr;
  std::function<void()> send_sigterm_;
};

}  // namespace multiraft::backup_sim

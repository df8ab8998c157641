#pragma once
// Checks once per second whether the node's groups have leaders, and how many file descriptors are
// in use. Until the node is ready for the first time, it checks more often.

#include <atomic>
#include <cstdint>
#include <functional>
#include <memory>
#include <string>

#include "base/mutex.h"
#include "env/env.h"
#include "host/node_host.h"
#include "service/leader_gauge.h"

namespace multiraft::server {

/// Returns true once when `used` exceeds 80 % of `limit`, and again only after it was below 70 %.
class DescriptorAlarm {
 public:
  [[nodiscard]] bool update(uint64_t used, uint64_t limit);

 private:
  bool raised_ = false;
};

/// Polls on a thread of its own. The host must outlive it.
class ProcessWatch {
 public:
  /// `caught_up` becomes true when the node has created its replicas, and must outlive the watch.
  /// `on_counted` is called once, on the watch's thread, when leaders() includes these replicas.
  ProcessWatch(env::Environment& env, host::NodeHost& host, const std::atomic<bool>& caught_up,
               std::function<void()> on_counted);
  ~ProcessWatch();

  /// Thread-safe.
  service::LeaderGauge leaders() const;
  /// Call this while the host's workers still run. Waits for the thread. Idempotent.
  void stop();

 private:
  void look_at_leaders();
  void finish_start();
  void look_at_descriptors();

  env::Environment& env_;
  host::NodeHost& host_;
  const std::atomic<bool>& caught_up_;
  std::function<void()> on_counted_;
  mutable Mutex mutex_;
  service::LeaderGauge leaders_ MR_GUARDED_BY(mutex_);
  DescriptorAlarm descriptors_;
  bool starting_ = true;
  bool stopped_ = false;
  const std::unique_ptr<env::Executor> thread_;
};

}  // namespace multiraft::server

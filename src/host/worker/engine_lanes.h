#pragma once
// One EngineLane for each engine that holds states of a worker's replicas.

#include <atomic>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "env/clock.h"
#include "host/listener.h"
#include "host/options.h"
#include "host/stats.h"
#include "host/worker/engine_lane.h"

namespace multiraft::host {

/// On the worker's thread, except for stalled_since().
class EngineLanes {
 public:
  EngineLanes(uint32_t worker, const HostOptions& options, const env::Clock& clock,
              HostListener& listener);

  /// Returns the lane of this engine, created at the first call. References stay valid.
  EngineLane& of(StateMachineEngine& engine);

  /// Applies and commits one piece of the waiting entries of each engine. An error comes from an
  /// engine and means that the node cannot continue.
  Status run();
  /// True if run() should be called again at once.
  bool has_work() const;
  /// When to call run() again even if nothing else happens, because an engine refused a batch.
  std::optional<env::MonotonicTime> retry_at() const;
  /// Returns a lane whose engine accepts batches again, or null if there is no further one. Its
  /// replicas held back entries that can now be applied.
  const EngineLane* take_resumed();

  /// Call this once per tick. Reports to the listener when an engine begins or ends to stall.
  void watch();
  void note_overload();
  /// Explains to waiting clients what the lane waits for.
  std::string stall_message(const EngineLane& lane) const;
  /// Since when the engine that has been stalled longest accepts no batch. Any thread.
  std::optional<env::MonotonicTime> stalled_since() const;
  void count(HostStats& stats) const;

 private:
  void watch(EngineLane& lane);

  const uint32_t worker_;
  const HostOptions& options_;
  const env::Clock& clock_;
  HostListener& listener_;
  std::vector<std::unique_ptr<EngineLane>> lanes_;
  size_t first_ = 0;
  std::atomic<int64_t> stalled_since_ns_{0};  ///< 0: no engine is stalled.
};

}  // namespace multiraft::host

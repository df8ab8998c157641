#pragma once
// Decides when a silent attempt is joined by another one. Silence alone does not tell a frozen node
// from a slow request, so it asks the address with probes. A second copy would only add to the work
// of a node that responds to them.

#include <cstdint>
#include <functional>
#include <memory>

#include "client/attempt.h"
#include "client/policy.h"

namespace multiraft::client {

/// Watches one attempt at a time. Used on the executor's thread.
class HedgeTimer {
 public:
  struct Subject {
    const Attempt* attempt = nullptr;
    uint32_t earlier_hedges = 0;  ///< Of the same call. Each one doubles a short delay.
    bool is_heavy = false;        ///< A second copy is costly, as of an upload or a backup.
    bool is_long = false;         ///< A healthy node may need any time for it.
    bool has_stalled = false;     ///< As in NodeMemory.
    int64_t extra_ns = 0;         ///< Request::extra_timeout_ms.
  };

  /// The argument of `on_due` is true if the address is down. If `on_due` returns false, the timer
  /// calls it again later.
  HedgeTimer(AttemptContext& context, std::function<bool(bool is_down)> on_due);
  ~HedgeTimer() { stop(); }
  HedgeTimer(const HedgeTimer&) = delete;
  HedgeTimer& operator=(const HedgeTimer&) = delete;

  /// The attempt must exist until stop() or the next watch().
  void watch(Subject subject);
  void stop();
  /// Call it when the attempt sends something.
  void reconsider();

 private:
  policy::Silence silence();
  env::MonotonicTime trusted_until(env::MonotonicTime silent_since);
  int64_t patience_ns();
  bool needs_probe();
  bool is_at_node() { return silence().is_at_node(); }
  /// `target` is /livez or /readyz.
  void start_probe(const char* target);
  void check();
  void check_at(env::MonotonicTime when);

  AttemptContext& context_;
  const std::function<bool(bool)> on_due_;
  Subject subject_;
  /// What the probes have shown.
  enum class Health : uint8_t { kUnknown, kLive, kNotReady, kDown };
  Health health_ = Health::kUnknown;
  std::unique_ptr<Attempt> probe_;  ///< The last one, which stays after its end.
  bool is_probing_ = false;
  env::MonotonicTime probed_at_;  ///< When the last one ended.
  env::TimerId timer_ = 0;
};

}  // namespace multiraft::client

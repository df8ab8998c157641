#pragma once
// Decides whether this node's copy of the registry is too old for decisions about access
// (docs/adr/0060-access-on-a-node-that-is-behind.md).

#include <cstdint>
#include <deque>
#include <functional>
#include <optional>
#include <utility>

#include "base/mutex.h"
#include "cluster/common/registry_mark.h"
#include "env/clock.h"

namespace multiraft::cluster {

/// Thread-safe. The node is behind if it has known of a state for kGraceNs without enforcing it, if
/// the worker of group 0, through which it would learn of one, does not respond, after a pause, or
/// if its lease has ended.
class RegistryLag {
 public:
  static constexpr int64_t kTickNs = 200 * env::kMillisecond;
  static constexpr int64_t kGraceNs = 1'500 * env::kMillisecond;

  /// Gets each change of is_behind(), on any thread. It must not call this object.
  using OnChange = std::function<void(bool is_behind)>;

  /// The worker may be unresponsive for `stall_ns`. `clock` must outlive this object.
  RegistryLag(const env::Clock& clock, int64_t stall_ns, OnChange on_change)
      : clock_(clock), stall_ns_(stall_ns), on_change_(std::move(on_change)) {}

  /// Another node has this state.
  void hear(RegistryMark mark);
  /// The copy here has this state. With `awaits_enforcement`, it counts only after enforce().
  void apply(RegistryMark mark, bool awaits_enforcement);
  void enforce(RegistryMark mark);
  /// The whole process was frozen, and may have missed any change. The node is behind until it has
  /// the state of a read that begins from now on, or of a notice that comes some seconds later.
  void note_pause();
  /// A linearizable read that began at `time` has found this state. Whatever was heard before that
  /// and is newer comes from another group 0, and this copy will never reach it.
  void limit(RegistryMark mark, env::MonotonicTime time);

  /// The copy was known to be current at this time of Clock::now_since_boot(). The lease ends
  /// kRegistryLeaseNs after the latest of these times. Before it has begun, renew() does nothing.
  void begin_lease(env::MonotonicTime time);
  void renew(env::MonotonicTime time);

  /// Call it every kTickNs, on a thread that waits for neither a disk nor a worker. If it returns
  /// true, make the worker call worker_responded().
  bool tick();
  void worker_responded();

  int64_t stall_ns() const { return stall_ns_; }
  bool is_behind() const;
  /// True if it is behind for another reason than the end of its lease.
  bool is_outdated() const;
  /// True if there is a known state that is not enforced yet, or may be one after a pause.
  bool is_catching_up() const;
  bool has_reached(RegistryMark mark) const;

 private:
  struct Awaited {
    RegistryMark mark;
    env::MonotonicTime since;
  };

  void await(RegistryMark mark) MR_REQUIRES(mutex_);
  void decide() MR_REQUIRES(mutex_);

  const env::Clock& clock_;
  const int64_t stall_ns_;
  const OnChange on_change_;

  mutable Mutex mutex_;
  RegistryMark applied_ MR_GUARDED_BY(mutex_);
  RegistryMark reached_ MR_GUARDED_BY(mutex_);
  std::optional<RegistryMark> unenforced_ MR_GUARDED_BY(mutex_);  ///< The latest one.
  std::deque<Awaited> awaited_ MR_GUARDED_BY(mutex_);             ///< Oldest first.
  std::optional<Awaited> after_pause_ MR_GUARDED_BY(mutex_);
  int64_t unresponsive_ticks_ MR_GUARDED_BY(mutex_) = 0;
  std::optional<env::MonotonicTime> renewed_at_ MR_GUARDED_BY(mutex_);
  bool is_outdated_ MR_GUARDED_BY(mutex_) = false;
  bool is_behind_ MR_GUARDED_BY(mutex_) = false;
};

}  // namespace multiraft::cluster

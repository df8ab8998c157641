#pragma once
// Limits the work that each tenant has on its way through the log of a group.

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <list>
#include <map>
#include <memory>
#include <optional>
#include <utility>

#include "admission/account.h"
#include "admission/meter.h"
#include "admission/span_estimate.h"
#include "admission/write_pacer.h"
#include "base/counter.h"
#include "base/lifetime.h"
#include "base/limits.h"
#include "base/task.h"
#include "env/clock.h"
#include "env/executor.h"
#include "multiraft/types.h"

namespace multiraft::admission {

/// A proposed write can be neither refused nor overtaken, and every replica has to apply it. So a
/// tenant may have only a window of work in progress in each group. Its further writes wait here,
/// where they delay nobody else and can still be refused. While the disk of a member is too slow, a
/// write first waits for its turn from the WritePacer.
///
/// One per worker, used on its thread, for the requests that this worker serves.
class WriteWindows {
  struct Window;

 public:
  /// The size of a window between nearby nodes. The write that exceeds it is the last to enter.
  static constexpr Cost kCostMin = 2 * limits::kMiB;
  /// A window grows with the time that replication takes, so that distance does not limit the rate.
  static constexpr Cost kCostMax = 16 * limits::kMiB;
  /// A write waits for at most this time or half of its own, and keeps the rest for its commit.
  static constexpr int64_t kWaitNsMax = 2'500 * env::kMillisecond;

  struct Write {
    GroupId group;
    Cost cost = 0;     ///< Without its spans and its result.
    size_t bytes = 0;  ///< What it keeps in memory while it waits.
    /// It may return stored values, whose size is assumed to be that of the window's last results.
    bool may_read = false;
    /// Its operations on an unknown number of keys, which are assumed to cost as much as the last.
    size_t spans = 0;
    /// A command for snapshots, feeds or fences. These have a window of their own and are not
    /// paced, so that a backup does not wait behind the writes of the same tenant.
    bool is_control = false;
  };
  /// What an applied write has shown.
  struct Measured {
    size_t result_bytes = 0;
    Cost cost = 0;  ///< What applying it has cost this replica. Only writes with spans need it.
  };

  /// The part of a window that one write occupies. Pass it to finish(). It may also be destroyed on
  /// any thread, but then the waiting writes notice the room a little later.
  class Slot {
   public:
    Slot() = default;
    Slot(Slot&&) noexcept = default;
    Slot& operator=(Slot&&) = delete;
    ~Slot();

   private:
    friend class WriteWindows;
    Slot(std::shared_ptr<Window> window, const Write& write, env::MonotonicTime now);

    std::shared_ptr<Window> window_;
    Write write_;
    Cost cost_ = 0;  ///< With the estimates.
    env::MonotonicTime since_;
  };
  /// After an error the slot is empty, and the write must not be proposed.
  using Start = Callback<void(const Status&, Slot)>;

  /// `bytes_max` is the memory for waiting writes. Short queues may exceed it by a sixteenth, so
  /// that a flood does not cause refusals for other tenants. Without a `pacer`, nothing is paced.
  WriteWindows(env::Executor& executor, const env::Clock& clock, size_t bytes_max,
               WritePacer* pacer = nullptr)
      : executor_(executor), clock_(clock), bytes_max_(bytes_max), pacer_(pacer) {}

  /// Calls `start` once, now or later. An error is never reported during this call. The writes of a
  /// tenant to one group start in the order of their arrival, unless they are paced.
  template <class SomeStart>
  void run(const Account& account, const Write& write, SomeStart start) {
    if (is_pacing() && !write.is_control) return pace(account, write, std::move(start));
    if (std::optional<Slot> slot = try_enter(account, write)) {
      return start(Status::ok(), std::move(*slot));
    }
    enqueue(waiting_write(account, write, std::move(start)));
  }
  /// True while any node of the cluster limits the rate of writes.
  bool is_pacing() const { return pacer_ != nullptr && pacer_->is_active() && !lifetime_.ended(); }
  /// True if a write may have to wait.
  bool is_full(const Account& account, GroupId group) const;
  /// Fails if the tenant sends writes so much faster than the group applies them that another one
  /// would be refused. Ask before parsing a large request, or the worker spends its time on writes
  /// that it then drops. Without a group, this must hold for all ranges that the tenant writes to.
  Status check_backlog(const Account& account, std::optional<GroupId> group) const;
  /// The write has been applied, or has failed and was not measured. This may start waiting writes.
  void finish(Slot slot, std::optional<Measured> measured = std::nullopt);
  /// Refuses the waiting writes. Later ones start at once, and the stopping host refuses them.
  void stop();
  /// The memory of the waiting writes. Any thread.
  size_t waiting_bytes() const { return waiting_bytes_.value(); }

 private:
  struct Key {
    uint64_t tenant = 0;
    GroupId group{};
    bool is_control = false;

    friend auto operator<=>(const Key&, const Key&) = default;
  };
  static Key key_of(const Account& account, const Write& write) {
    return {account.tenant().id(), write.group, write.is_control};
  }
  struct Window {
    Key key;
    std::atomic<Cost> used{0};
    /// The shortest time that a write has taken since the window was last empty.
    std::optional<int64_t> fastest_ns;
    Cost result_cost = 0;
    env::MonotonicTime result_cost_expires;
    SpanEstimate span_cost;

    bool has_room() const;
  };
  struct Waiting {
    Account account;
    Write write;
    size_t bytes = 0;
    env::MonotonicTime deadline;
    Start start;
  };
  struct Queue {
    std::list<Waiting> writes;
    size_t bytes = 0;
    std::optional<env::MonotonicTime> last_start;
    int64_t ns_per_start = 0;  ///< A moving average.

    void note_start(env::MonotonicTime now);
  };

  const std::shared_ptr<Window>& window_of(Key key);
  std::optional<Slot> try_enter(const Account& account, const Write& write);
  bool has_memory(Key key, size_t bytes) const;
  bool is_flooded(Key key) const;
  Waiting waiting_write(const Account& account, const Write& write, Start start) const;
  void refuse(Waiting waiting, Status why);
  void enqueue(Waiting waiting);
  void enter(Waiting waiting);
  void pace(const Account& account, const Write& write, Start start);
  void release_paced();
  Status check(const Waiting& waiting) const;
  void advance(Key key);
  void advance_all();
  void refuse_due(Key key);
  void schedule_tick();

  env::Executor& executor_;
  const env::Clock& clock_;
  const size_t bytes_max_;
  WritePacer* const pacer_;
  std::multimap<env::MonotonicTime, Waiting> paced_;  ///< By the time of their turn.
  std::map<Key, std::shared_ptr<Window>> windows_;
  std::map<Key, Queue> waiting_;  ///< No queue is empty.
  Counter waiting_bytes_;
  size_t prune_at_ = 0;
  bool is_tick_scheduled_ = false;
  Lifetime lifetime_;
};

}  // namespace multiraft::admission

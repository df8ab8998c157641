#pragma once
// The listeners of one group on one worker, and which of them a commit concerns.

#include <absl/container/flat_hash_map.h>

#include <atomic>
#include <cstdint>
#include <map>
#include <memory>
#include <set>

#include "base/span_index.h"
#include "env/executor.h"
#include "service/watch/change_history.h"
#include "service/watch/watch_dispatcher.h"

namespace multiraft::service {

/// A listener is awake or asleep. One that is awake is called after every commit. For those that
/// sleep, the audience reads each change once and looks its key up, so that a commit costs nothing
/// per listener of other keys. Used on the thread of its executor, except for notify().
class Audience : public std::enable_shared_from_this<Audience> {
 public:
  Audience(env::Executor& executor, std::shared_ptr<const ChangeHistory> history);

  const env::Executor& executor() const { return executor_; }
  bool empty() const { return awake_.empty() && asleep_.empty(); }
  /// A new listener is awake. Both may be called while listeners are being called.
  void add(ChangeListener& listener);
  void remove(ChangeListener& listener);

  /// The listener has just read the history up to its end, `read`, and has then found that it
  /// may_sleep(). It is woken when one of `keys` changes, when the history has a gap, or when the
  /// group is closed or its range changes. The bytes of `keys` must stay valid until then.
  void sleep(ChangeListener& listener, Span keys, ChangeHistory::End read);
  /// If the listener sleeps, tells it what it has skipped so far.
  void report_skipped(ChangeListener& listener) const;

  /// Any thread. The listeners are called in one task, however many calls come before it runs.
  void notify(bool is_closed);

 private:
  struct Sleeper {
    ChangeListener* listener;
    Span keys;
  };

  void dispatch();
  /// Wakes the sleepers whose keys have changed. False if some of the changes are unknown.
  bool wake_matching(ChangeHistory::Offset end);
  void wake(ChangeListener& listener);

  env::Executor& executor_;
  const std::shared_ptr<const ChangeHistory> history_;
  std::atomic<bool> is_notified_{false};
  std::atomic<bool> is_closed_{false};
  /// A listener gets a new serial whenever it moves between the two maps.
  uint64_t last_serial_ = 0;
  std::map<uint64_t, ChangeListener*> awake_;
  std::map<uint64_t, Sleeper> asleep_;
  /// The serials of those that watch one key, by its hash, which is much faster to look up than a
  /// span. A collision only wakes a listener needlessly.
  absl::flat_hash_map<size_t, std::set<uint64_t>> sleepers_by_key_;
  SpanIndex<uint64_t> sleepers_by_span_;
  ChangeHistory::End checked_;  ///< No sleeper has an unread change up to here.
};

}  // namespace multiraft::service

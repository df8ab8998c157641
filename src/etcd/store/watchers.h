#pragma once
// The watchers of one store on this node. A watcher is a cursor: the next revision that it wants.
//
// One that is up to date gets the events of each commit, through an index of key ranges. One that
// starts in the past, whose client does not read, or whose events came within a snapshot, is behind
// and reads the history until it is up to date. So no event is ever queued, and none is skipped.

#include <cstdint>
#include <list>
#include <memory>
#include <span>
#include <string>
#include <vector>

#include "base/lifetime.h"
#include "base/span_index.h"
#include "etcd/mvcc/reads.h"
#include "etcd/store/context.h"
#include "etcd/store/event_page.h"
#include "etcd/store/failures.h"
#include "etcd/store/row_reader.h"
#include "etcd/store/timer.h"

namespace multiraft::etcd {

/// The changes that a watcher wants.
struct WatchFilter {
  std::string start;
  std::string end;  ///< As in Span.
  bool puts = true;
  bool deletions = true;

  /// From the fields `key` and `range_end` of a request.
  static WatchFilter of(std::string_view key, std::string_view range_end);
  Span span() const { return {start, end}; }
  bool wants_kind(bool is_deletion) const { return is_deletion ? deletions : puts; }
  bool wants(std::string_view key, bool is_deletion) const {
    return wants_kind(is_deletion) && span().contains(key);
  }
};

struct WatchTerms {
  WatchFilter filter;
  int64_t id = 0;
  int64_t start_revision = 0;  ///< 0: the next one.
  bool previous = false;
  bool fragments = false;
  bool notifications = false;
};

class WatchSink;

class Watcher {
 public:
  Watcher(WatchSink& sink, WatchTerms wanted) : terms(std::move(wanted)), sink_(&sink) {}
  const WatchTerms terms;

 private:
  friend class Watchers;
  WatchSink* sink_;  ///< Null once it is removed.
  uint64_t serial_ = 0;
  /// Unless it is behind, it also has everything up to the store's revision.
  int64_t next_ = 0;
  uint64_t served_at_ = 0;  ///< The number of its last response among those of the store.
  bool is_behind_ = false;
  bool has_lost_turn_ = false;     ///< Others filled the window while it waited for a read.
  bool reads_alone_ = false;       ///< A page that it shared with others was too large.
  int waits_for_memory_ = 0;       ///< Since its last response.
  bool is_quiet_ = true;           ///< No event since the last round of notifications.
  std::vector<uint32_t> matches_;  ///< Only during a delivery.
};
using WatcherPtr = std::shared_ptr<Watcher>;

/// Receives what its watchers see. The methods may add and remove watchers.
class WatchSink {
 public:
  virtual ~WatchSink() = default;

  /// After false, Watchers::resume() must be called when it is true again.
  virtual bool has_window() const { return true; }
  /// If false, the watcher falls behind and tries again after a pause.
  virtual bool has_memory_for(size_t /*bytes*/) const { return true; }
  /// All matching events of one or more revisions.
  virtual void on_events(Watcher& watcher, EventPage& page, std::span<const uint32_t> events) = 0;
  /// The watcher is removed, because the history that it needs begins only at this revision, or
  /// because its events of the revision before do not fit into an answer.
  virtual void on_compacted(Watcher& watcher, int64_t revision) = 0;
  /// The watcher is removed, because the history cannot be read.
  virtual void on_failure(Error error) = 0;
  /// For WatchTerms::notifications: it is up to date, and has had no event for an interval.
  virtual void on_quiet(Watcher& /*watcher*/) {}
  /// is_behind() has become false.
  virtual void on_caught_up() {}

  bool is_behind() const { return behind_ > 0; }

 private:
  friend class Watchers;
  size_t behind_ = 0;
  std::vector<WatcherPtr> stalled_;  ///< Behind, and waiting for the window.
};

class Watchers {
 public:
  Watchers(Context& context, RowReader& rows, MemoryBudget& memory);

  /// Null if a limit is reached. The sink hears nothing before this returns, and must remove its
  /// watchers before it goes.
  WatcherPtr add(WatchSink& sink, WatchTerms terms);
  /// Idempotent.
  void remove(const WatcherPtr& watcher);
  void resume(WatchSink& sink);

  /// All watchers that are not behind have everything up to it.
  int64_t revision() const { return revision_; }
  bool wants_events() const { return count_ > 0; }
  bool wants_previous() const { return wanting_previous_ > 0; }

  /// `page` has all changes after revision(), up to `revision`.
  void advance(int64_t revision, EventPage& page, bool has_previous);
  /// The changes up to `revision` are in the history only.
  void skip_to(int64_t revision);
  void set_notification_interval(int64_t interval_ns);
  /// After all watchers are removed.
  void close();

 private:
  void deliver(const WatcherPtr& watcher, EventPage& page, int64_t through);
  void wait_for_memory(const WatcherPtr& watcher, int64_t next);
  void fall_behind(const WatcherPtr& watcher, int64_t next);
  void set_behind(Watcher& watcher, bool is_behind);
  void enqueue(const WatcherPtr& watcher);
  std::vector<WatcherPtr> choose_readers();
  void read_history();
  void on_history(const std::vector<WatcherPtr>& readers, Result<mvcc::History> history);
  void catch_up(const WatcherPtr& watcher, EventPage& page, const mvcc::History& history);
  void meet_too_large(const WatcherPtr& watcher, int64_t revision, bool was_alone);
  void notify_quiet();

  Context& context_;
  RowReader& rows_;
  MemoryBudget& memory_;
  int64_t revision_ = 0;
  SpanIndex<WatcherPtr> index_;
  uint64_t next_serial_ = 0;
  uint64_t responses_ = 0;
  size_t count_ = 0;
  size_t wanting_previous_ = 0;
  size_t wanting_notifications_ = 0;
  std::list<WatcherPtr> queue_;  ///< Those that are behind take turns.
  bool is_reading_ = false;
  Timer read_timer_;
  std::vector<WatcherPtr> without_memory_;  ///< Behind, and waiting for `memory_timer_`.
  Timer memory_timer_;
  int64_t notification_interval_ns_ = 0;
  Timer notification_timer_;
};

}  // namespace multiraft::etcd

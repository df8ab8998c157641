#include "etcd/store/watchers.h"

#include <algorithm>
#include <utility>

#include "base/assert.h"
#include "base/coverage.h"
#include "base/small_limits.h"
#include "etcd/api/validation.h"

namespace multiraft::etcd {
namespace {

/// An answer takes further revisions up to this size. Many clients refuse more than 4 MiB.
constexpr size_t kAnswerBytesTarget = size_t{1} << 20;
/// Watchers that share one read of the history.
constexpr size_t kReadersMax = 128;
/// Limits the pairs of an event and its watcher in one commit. A commit with more is delivered from
/// the history, which spreads the work over many turns of the worker.
constexpr size_t kMatchesMax = 200'000;
constexpr int64_t kReadAgainNs = 100 * env::kMillisecond;
/// Within this many pauses, the calls that hold memory without reading their responses are reset.
/// If there is still none, the response is sent anyway, which ends the stream with an error.
constexpr int kMemoryWaitsMax = 1'000;

/// Estimates a watcher's memory, including its entries in the index, the queue and its stream.
size_t memory_of(const WatchTerms& terms) {
  return 512 + terms.filter.start.size() + terms.filter.end.size();
}

bool is_deletion(const mvccpb::Event& event) { return event.type() == mvccpb::Event::DELETE; }

struct AnswerSize {
  size_t events = 0;
  size_t bytes = 0;
};

/// How many of the events make up the next answer: whole revisions, and at least one.
AnswerSize answer_size(const EventPage& page, std::span<const uint32_t> events, bool previous) {
  AnswerSize size;
  size_t bytes = 0;
  for (size_t i = 0; i < events.size(); ++i) {
    const mvccpb::Event& event = page[events[i]];
    bytes += 64 + event.kv().key().size() + event.kv().value().size();
    if (previous) bytes += 64 + event.prev_kv().key().size() + event.prev_kv().value().size();
    if (bytes > kAnswerBytesTarget && size.events > 0) break;
    if (i + 1 == events.size() || page.revision(events[i + 1]) != page.revision(events[i])) {
      size = {i + 1, bytes};
    }
  }
  return size;
}

}  // namespace

WatchFilter WatchFilter::of(std::string_view key, std::string_view range_end) {
  const etcd_api::RequestedKeys span{key, range_end};
  WatchFilter filter;
  filter.start = key;
  if (span.is_single()) {
    filter.end = filter.start + '\0';
  } else if (!span.is_open()) {
    filter.end = range_end;
  }
  return filter;
}

Watchers::Watchers(Context& context, RowReader& rows, MemoryBudget& memory)
    : context_(context),
      rows_(rows),
      memory_(memory),
      index_(context.env.random_u64()),
      read_timer_(context.executor, [this] { read_history(); }),
      memory_timer_(context.executor,
                    [this] {
                      for (const WatcherPtr& each : std::exchange(without_memory_, {}))
                        enqueue(each);
                    }),
      notification_timer_(context.executor, [this] { notify_quiet(); }) {}

WatcherPtr Watchers::add(WatchSink& sink, WatchTerms terms) {
  if (count_ >= context_.options.watchers_per_store_max || !memory_.take(memory_of(terms))) {
    context_.counters.calls_refused.add();
    return nullptr;
  }
  auto watcher = std::make_shared<Watcher>(sink, std::move(terms));
  const int64_t start = watcher->terms.start_revision;
  watcher->serial_ = next_serial_++;
  watcher->next_ = start == 0 ? revision_ + 1 : std::max<int64_t>(start, 1);
  index_.insert(watcher->terms.filter.span(), watcher->serial_, watcher);
  ++count_;
  context_.counters.watchers.add();
  if (watcher->terms.previous) ++wanting_previous_;
  if (watcher->terms.notifications) {
    ++wanting_notifications_;
    notification_timer_.run_by(context_.now() + notification_interval_ns_);
  }
  if (watcher->next_ <= revision_) fall_behind(watcher, watcher->next_);
  return watcher;
}

void Watchers::remove(const WatcherPtr& watcher) {
  if (watcher->sink_ == nullptr) return;
  set_behind(*watcher, false);
  watcher->sink_ = nullptr;
  MR_ASSERT(count_ > 0);
  --count_;
  count_down(context_.counters.watchers);
  if (watcher->terms.previous) {
    MR_ASSERT(wanting_previous_ > 0);
    --wanting_previous_;
  }
  if (watcher->terms.notifications) {
    MR_ASSERT(wanting_notifications_ > 0);
    --wanting_notifications_;
  }
  memory_.give_back(memory_of(watcher->terms));
  index_.erase(watcher->terms.filter.span(), watcher->serial_);
}

void Watchers::close() {
  read_timer_.stop();
  memory_timer_.stop();
  notification_timer_.stop();
  without_memory_.clear();
  queue_.clear();
}

// -- Watchers that are up to date.

void Watchers::advance(int64_t revision, EventPage& page, bool has_previous) {
  MR_ASSERT(revision >= revision_);
  // Matching comes before any delivery, because a sink may add or remove watchers, which is not
  // allowed during a search of the index. Watchers that are behind are left out: they must receive
  // their older events first, and will find these in the history.
  std::vector<WatcherPtr> matched;
  size_t matches = 0;
  for (uint32_t i = 0; i < page.size() && matches <= limit_of("watcher matches", kMatchesMax);
       ++i) {
    index_.for_each_at(page[i].kv().key(), [&](const WatcherPtr& watcher) {
      if (watcher->is_behind_ || page.revision(i) < watcher->next_) return;
      if (!watcher->terms.filter.wants_kind(is_deletion(page[i]))) return;
      if (watcher->matches_.empty()) matched.push_back(watcher);
      watcher->matches_.push_back(i);
      ++matches;
    });
  }
  if (matches > limit_of("watcher matches", kMatchesMax)) {
    for (const WatcherPtr& watcher : matched) watcher->matches_ = {};
    return skip_to(revision);
  }
  revision_ = revision;
  for (const WatcherPtr& watcher : matched) {
    if (watcher->sink_ == nullptr) continue;
    if (watcher->terms.previous && !has_previous) {
      // The watcher was added after the commands had run, so their events lack the previous
      // versions that it wants. The history has them.
      fall_behind(watcher, page.revision(std::exchange(watcher->matches_, {}).front()));
    } else {
      deliver(watcher, page, revision);
    }
  }
}

void Watchers::skip_to(int64_t revision) {
  const int64_t first_missed = revision_ + 1;
  if (revision < first_missed) return;
  revision_ = revision;
  index_.for_each([&](const WatcherPtr& watcher) {
    if (watcher->is_behind_ || watcher->next_ > revision) return;
    // A watcher that is up to date has everything before `first_missed`, even if its `next_` is
    // older because no event matched. Resuming at that older revision could run into a compaction
    // although the watcher has missed nothing.
    fall_behind(watcher, std::max(watcher->next_, first_missed));
  });
}

// Sends the watcher's matches, which are all the events that it wants up to `through`. Each
// response holds whole revisions. So when the client's window closes, the watcher can resume at the
// revision of the first unsent event without repeating or skipping anything.
void Watchers::deliver(const WatcherPtr& watcher, EventPage& page, int64_t through) {
  MR_ASSERT(watcher->sink_ != nullptr);
  MR_ASSERT(through <= revision_);
  const std::vector<uint32_t> matches = std::exchange(watcher->matches_, {});
  for (std::span<const uint32_t> rest = matches; !rest.empty();) {
    if (!watcher->sink_->has_window()) {
      MR_COVERAGE("store: watcher falls behind its client");
      return fall_behind(watcher, page.revision(rest.front()));
    }
    const auto [length, bytes] = answer_size(page, rest, watcher->terms.previous);
    MR_ASSERT(length > 0);
    if (!watcher->sink_->has_memory_for(bytes) && ++watcher->waits_for_memory_ < kMemoryWaitsMax) {
      return wait_for_memory(watcher, page.revision(rest.front()));
    }
    watcher->waits_for_memory_ = 0;
    watcher->is_quiet_ = false;
    watcher->served_at_ = ++responses_;
    watcher->sink_->on_events(*watcher, page, rest.first(length));
    if (watcher->sink_ == nullptr) return;
    rest = rest.subspan(length);
  }
  if (through < revision_) return fall_behind(watcher, through + 1);
  // The watcher has everything up to the current revision. Commits are handled on this thread too,
  // so none can fall between its last page of the history and its first direct delivery.
  MR_ASSERT(through >= watcher->next_);
  watcher->next_ = through + 1;
  if (!watcher->is_behind_) return;
  set_behind(*watcher, false);
  if (!watcher->sink_->is_behind()) watcher->sink_->on_caught_up();
}

// -- Watchers that are behind.

void Watchers::set_behind(Watcher& watcher, bool is_behind) {
  if (std::exchange(watcher.is_behind_, is_behind) == is_behind) return;
  if (is_behind) {
    ++watcher.sink_->behind_;
    context_.counters.watchers_behind.add();
  } else {
    MR_ASSERT(watcher.sink_->behind_ > 0);
    --watcher.sink_->behind_;
    count_down(context_.counters.watchers_behind);
  }
}

// Each stream gets its own copy of an event, so a large value may not fit for all of them at once.
void Watchers::wait_for_memory(const WatcherPtr& watcher, int64_t next) {
  MR_COVERAGE("store: watcher waits for memory");
  MR_ASSERT_MSG(next >= watcher->next_, "the watcher would receive events twice");
  watcher->next_ = next;
  set_behind(*watcher, true);
  without_memory_.push_back(watcher);
  memory_timer_.run_by(context_.now() + kReadAgainNs);
}

void Watchers::fall_behind(const WatcherPtr& watcher, int64_t next) {
  MR_ASSERT(watcher->sink_ != nullptr);
  MR_ASSERT_MSG(next >= watcher->next_, "the watcher would receive events twice");
  watcher->next_ = next;
  set_behind(*watcher, true);
  enqueue(watcher);
}

void Watchers::enqueue(const WatcherPtr& watcher) {
  if (watcher->sink_ == nullptr) return;
  // A watcher that is behind waits in exactly one place: the queue, its sink's stalled list, the
  // list of those without memory, or the running read. So no two reads can deliver the same events
  // to it.
  MR_ASSERT(watcher->is_behind_);
  if (!watcher->sink_->has_window()) return watcher->sink_->stalled_.push_back(watcher);
  // Watchers that were removed must not pile up while the disk is slow.
  if (queue_.size() > 2 * count_ + kReadersMax) {
    queue_.remove_if([](const WatcherPtr& each) { return each->sink_ == nullptr; });
  }
  queue_.push_back(watcher);
  if (!is_reading_) read_timer_.run_by(context_.now());
}

// One response can fill the window again, so the watcher that has waited longest goes first.
void Watchers::resume(WatchSink& sink) {
  std::ranges::stable_sort(sink.stalled_, {},
                           [](const WatcherPtr& each) { return each->served_at_; });
  for (const WatcherPtr& watcher : std::exchange(sink.stalled_, {})) enqueue(watcher);
}

// Chooses the first watcher in the queue, and those that may be served by the same page of the
// history. The page starts at the first watcher's position, so no other may be before that.
std::vector<WatcherPtr> Watchers::choose_readers() {
  const auto reach = static_cast<int64_t>(mvcc::HistoryRequest().changes_max);
  std::vector<WatcherPtr> readers;
  std::list<WatcherPtr> passed;
  // By joining the reads of other streams, a watcher could overtake one of its own stream forever.
  const auto overtakes = [&passed](const Watcher& watcher) {
    return std::ranges::any_of(passed, [&](const WatcherPtr& each) {
      return each->has_lost_turn_ && each->sink_ == watcher.sink_;
    });
  };
  while (!queue_.empty() &&
         readers.size() + passed.size() < limit_of("history readers", kReadersMax)) {
    WatcherPtr watcher = std::move(queue_.front());
    queue_.pop_front();
    if (watcher->sink_ == nullptr) continue;
    const int64_t ahead = readers.empty() ? 0 : watcher->next_ - readers.front()->next_;
    if (!watcher->sink_->has_window()) {
      watcher->has_lost_turn_ = true;
      watcher->sink_->stalled_.push_back(watcher);
    } else if (watcher->reads_alone_ && readers.empty()) {
      watcher->reads_alone_ = false;
      return {std::move(watcher)};
    } else if (ahead >= 0 && ahead < reach && !watcher->reads_alone_ && !overtakes(*watcher)) {
      watcher->has_lost_turn_ = false;
      readers.push_back(std::move(watcher));
    } else {
      passed.push_back(std::move(watcher));
    }
  }
  queue_.splice(queue_.begin(), passed);
  return readers;
}

void Watchers::read_history() {
  MR_ASSERT(!is_reading_);
  std::vector<WatcherPtr> readers = choose_readers();
  if (readers.empty()) return;
  mvcc::HistoryRequest request;
  request.from = readers.front()->next_;
  std::vector<WatchFilter> filters;
  for (const WatcherPtr& reader : readers) {
    filters.push_back(reader->terms.filter);
    request.previous |= reader->terms.previous;
  }
  is_reading_ = true;
  rows_.read(
      rows_.own_account(), RowReader::Effort::kSomeKeys,
      [request, filters = std::move(filters),
       memory = context_.shared_state->answers](kv::StoreRows& rows) {
        const auto wants = [&](std::string_view key, bool deletes) {
          return std::ranges::any_of(filters, [&](auto& each) { return each.wants(key, deletes); });
        };
        return mvcc::read_history(rows, request, wants, memory);
      },
      [this, readers = std::move(readers)](Result<mvcc::History> history) {
        on_history(readers, std::move(history));
      });
}

void Watchers::on_history(const std::vector<WatcherPtr>& readers, Result<mvcc::History> history) {
  MR_ASSERT(is_reading_);
  EventPage page(history ? std::move(history->events) : std::vector<mvccpb::Event>());
  for (const WatcherPtr& watcher : readers) {
    WatchSink* const sink = watcher->sink_;
    if (sink == nullptr) continue;
    if (history && history->is_too_large) {
      meet_too_large(watcher, history->next, readers.size() == 1);
    } else if (history) {
      catch_up(watcher, page, *history);
    } else if (history.status().code() == StatusCode::kCorruption) {
      remove(watcher);
      sink->on_failure(etcd_api::kDamaged);
    } else {
      enqueue(watcher);
    }
  }
  is_reading_ = false;
  if (!queue_.empty()) read_timer_.run_by(context_.now() + (history ? 0 : kReadAgainNs));
}

void Watchers::catch_up(const WatcherPtr& watcher, EventPage& page, const mvcc::History& history) {
  MR_ASSERT(watcher->is_behind_);
  MR_ASSERT(watcher->matches_.empty());
  // The compacted revision was read from the same state as the events, so a concurrent sweep cannot
  // have left an unnoticed gap in the page.
  if (watcher->next_ < history.meta.compacted) {
    WatchSink& sink = *watcher->sink_;
    remove(watcher);
    return sink.on_compacted(*watcher, history.meta.compacted);
  }
  // The rows can be ahead of revision_, for example just after a snapshot. We hold those events
  // back, because a watcher must not get ahead of the revision that its response headers report.
  const int64_t through = std::min(history.next - 1, revision_);
  // The page is of no use to this watcher if it ends too early, or if it was not read because
  // another watcher's position is compacted. The watcher then waits for the next read.
  if (history.compacted || through < watcher->next_) return enqueue(watcher);
  for (uint32_t i = 0; i < page.size(); ++i) {
    if (page.revision(i) >= watcher->next_ && page.revision(i) <= through &&
        watcher->terms.filter.wants(page[i].kv().key(), is_deletion(page[i]))) {
      watcher->matches_.push_back(i);
    }
  }
  deliver(watcher, page, through);
}

// The events of one revision exceed the limit of a response, and a revision cannot be split. If the
// page was shared, other watchers' events may be the cause, so the watcher first tries alone. After
// that we report a compaction, because clients know how to recover from one: they list again.
void Watchers::meet_too_large(const WatcherPtr& watcher, int64_t revision, bool was_alone) {
  if (!was_alone) {
    watcher->reads_alone_ = true;
    return enqueue(watcher);
  }
  WatchSink& sink = *watcher->sink_;
  remove(watcher);
  context_.counters.calls_refused.add();
  sink.on_compacted(*watcher, revision + 1);
}

// -- Notifications.

void Watchers::set_notification_interval(int64_t interval_ns) {
  notification_interval_ns_ = interval_ns;
  if (wanting_notifications_ > 0) notification_timer_.run_by(context_.now() + interval_ns);
}

void Watchers::notify_quiet() {
  if (wanting_notifications_ == 0) return;
  notification_timer_.run_by(context_.now() + notification_interval_ns_);
  std::vector<WatcherPtr> quiet;
  index_.for_each([&](const WatcherPtr& watcher) {
    if (!watcher->terms.notifications || !std::exchange(watcher->is_quiet_, true)) return;
    // A client resumes after the revision of a notification. That would skip events if the watcher
    // is behind, and would move it back if it starts at a future revision.
    if (!watcher->is_behind_ && watcher->terms.start_revision <= revision_) {
      quiet.push_back(watcher);
    }
  });
  for (const WatcherPtr& watcher : quiet) {
    WatchSink* const sink = watcher->sink_;
    if (sink != nullptr && sink->has_window()) sink->on_quiet(*watcher);
  }
}

}  // namespace multiraft::etcd

#include "service/event_watch.h"

#include <utility>

namespace multiraft::service {
namespace {

/// Events are rare and read by people, so polling is good enough.
constexpr int64_t kLookNs = 200 * env::kMillisecond;

}  // namespace

EventWatch::EventWatch(const env::EventHistory& history, env::Executor& executor, env::Clock& clock,
                       uint64_t after, Task wake)
    : history_(history),
      executor_(executor),
      clock_(clock),
      // An id of an earlier process, which had counted further: send all events.
      last_(after > history.last_id() ? 0 : after),
      wake_(std::move(wake)) {
  look_later();
}

std::vector<env::KeptEvent> EventWatch::take(size_t count) {
  std::vector<env::KeptEvent> events = history_.after(last_, count);
  if (!events.empty()) last_ = events.back().id;
  return events;
}

void EventWatch::look_later() {
  executor_.run_at(clock_.now() + kLookNs, [this, watch = lifetime_.watch()] {
    if (watch.ended()) return;
    look_later();
    if (history_.last_id() > last_) wake_();
  });
}

}  // namespace multiraft::service

#pragma once
// Keeps the last events of a process, for operators who want to know what happened.

#include <cstddef>
#include <cstdint>
#include <deque>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "base/mutex.h"
#include "env/event_log.h"

namespace multiraft::env {

struct KeptEvent {
  uint64_t id = 0;      ///< From 1, without gaps, in each process.
  int64_t unix_ms = 0;  ///< Time of the event, by the wall clock.
  Severity severity = Severity::kInfo;
  std::string text;
  std::vector<EventField> fields;
};

/// Keeps a limited number of the newest events. Thread-safe.
class EventHistory {
 public:
  /// For the values of all fields. The oldest events give way.
  static constexpr size_t kBytesMax = size_t{8} << 20;

  explicit EventHistory(size_t events_max = 10'000) : events_max_(events_max) {}

  void add(int64_t unix_ms, Severity severity, std::string_view text,
           std::span<const EventField> fields);

  /// Events with ids above `id`, oldest first, at most `count`.
  std::vector<KeptEvent> after(uint64_t id, size_t count) const;
  /// The id of the newest event; 0 if there is none.
  uint64_t last_id() const;

 private:
  const size_t events_max_;
  mutable Mutex mutex_;
  std::deque<KeptEvent> events_ MR_GUARDED_BY(mutex_);
  size_t bytes_ MR_GUARDED_BY(mutex_) = 0;
  uint64_t last_id_ MR_GUARDED_BY(mutex_) = 0;
};

}  // namespace multiraft::env

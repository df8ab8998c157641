#include "env/event_history.h"

#include <algorithm>

namespace multiraft::env {
namespace {

size_t field_bytes_of(const KeptEvent& event) {
  size_t bytes = 0;
  for (const EventField& field : event.fields) bytes += field.value.size();
  return bytes;
}

}  // namespace

void EventHistory::add(int64_t unix_ms, Severity severity, std::string_view text,
                       std::span<const EventField> fields) {
  KeptEvent event{0, unix_ms, severity, std::string(text), {fields.begin(), fields.end()}};
  MutexLock lock(mutex_);
  event.id = ++last_id_;
  bytes_ += field_bytes_of(event);
  events_.push_back(std::move(event));
  while (events_.size() > events_max_ || bytes_ > kBytesMax) {
    bytes_ -= field_bytes_of(events_.front());
    events_.pop_front();
  }
}

std::vector<KeptEvent> EventHistory::after(uint64_t id, size_t count) const {
  MutexLock lock(mutex_);
  const uint64_t oldest = last_id_ + 1 - events_.size();
  const uint64_t first = std::max(id + 1, oldest);
  std::vector<KeptEvent> found;
  for (uint64_t next = first; next <= last_id_ && found.size() < count; ++next) {
    found.push_back(events_[next - oldest]);
  }
  return found;
}

uint64_t EventHistory::last_id() const {
  MutexLock lock(mutex_);
  return last_id_;
}

}  // namespace multiraft::env

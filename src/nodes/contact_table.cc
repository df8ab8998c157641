#include "nodes/contact_table.h"

#include <algorithm>
#include <utility>

namespace multiraft::nodes {
namespace {

void raise(std::atomic<int64_t>& value, int64_t to) {
  int64_t before = value.load(std::memory_order_relaxed);
  while (before < to && !value.compare_exchange_weak(before, to, std::memory_order_relaxed)) {
  }
}

}  // namespace

// The count is written last and read first. A reader that sees a new connection must also see its
// process and its time, or it would take a node that has just connected for a silent one.
void ContactTable::Entry::opened(env::MonotonicTime now, uint64_t incarnation) {
  incarnation_.store(incarnation, std::memory_order_relaxed);
  heard(now);
  connections_.fetch_add(1, std::memory_order_release);
}

void ContactTable::Entry::closed(env::MonotonicTime now) {
  failed(now);
  connections_.fetch_sub(1, std::memory_order_release);
}

void ContactTable::Entry::heard(env::MonotonicTime now) { raise(last_heard_ns_, now.ns); }

void ContactTable::Entry::failed(env::MonotonicTime now) { raise(last_failed_ns_, now.ns); }

Contact ContactTable::Entry::read() const {
  Contact contact;
  contact.connected = connections_.load(std::memory_order_acquire) > 0;
  contact.last_heard = {last_heard_ns_.load(std::memory_order_relaxed)};
  contact.last_failed = {last_failed_ns_.load(std::memory_order_relaxed)};
  contact.incarnation = incarnation_.load(std::memory_order_relaxed);
  return contact;
}

std::shared_ptr<ContactTable::Entry> ContactTable::entry(NodeId node) {
  MutexLock lock(mutex_);
  std::shared_ptr<Entry>& entry = entries_[node.value];
  if (!entry) entry = std::make_shared<Entry>();
  return entry;
}

Contact ContactTable::contact(NodeId node) const {
  MutexLock lock(mutex_);
  const auto found = entries_.find(node.value);
  return found == entries_.end() ? Contact{} : found->second->read();
}

void ContactTable::forget(NodeId node) {
  MutexLock lock(mutex_);
  entries_.erase(node.value);
  round_trips_.erase(node.value);
  find_longest_round_trip();
}

// A single slow response is no measure of distance, because the node may have paused. A limit that
// is too short fails healthy work, so the estimate rises with the second one, and falls slowly.
void ContactTable::note_round_trip(NodeId node, int64_t ns) {
  MutexLock lock(mutex_);
  RoundTrip& trip = round_trips_[node.value];
  const int64_t confirmed_ns = std::min({ns, std::exchange(trip.last_ns, ns), kRoundTripNsMax});
  trip.estimate_ns = std::max(confirmed_ns, trip.estimate_ns * 3 / 4);
  find_longest_round_trip();
}

int64_t ContactTable::round_trip_ns(NodeId node) const {
  MutexLock lock(mutex_);
  const auto found = round_trips_.find(node.value);
  return found == round_trips_.end() ? 0 : found->second.estimate_ns;
}

void ContactTable::find_longest_round_trip() {
  int64_t longest_ns = 0;
  for (const auto& [node, trip] : round_trips_) {
    const auto found = entries_.find(node);
    if (found == entries_.end() || !found->second->read().connected) continue;
    longest_ns = std::max(longest_ns, trip.estimate_ns);
  }
  longest_round_trip_ns_.store(longest_ns, std::memory_order_relaxed);
}

}  // namespace multiraft::nodes

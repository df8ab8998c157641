#include "client/node_memory.h"

namespace multiraft::client {
namespace {

// A program may replace the endpoints in the copies of an Access any number of times.
constexpr size_t kRememberedMax = 1'024;

}  // namespace

void NodeMemory::note_response(const std::string& address, const Response& response) {
  const std::string_view id = response.field("Multiraft-Served-By");
  if (id.empty()) return;
  const std::string node = "node " + std::string(id);
  MutexLock lock(mutex_);
  if (nodes_.size() > kRememberedMax) nodes_.clear();
  std::string& known = nodes_.try_emplace(address, node).first->second;
  if (known != node || !response.field("Server").empty() || !response.field("Via").empty()) {
    known = address;
  }
}

const std::string& NodeMemory::key_of(const std::string& address) const {
  const auto found = nodes_.find(address);
  return found == nodes_.end() ? address : found->second;
}

std::string NodeMemory::node_at(const std::string& address) const {
  MutexLock lock(mutex_);
  return key_of(address);
}

void NodeMemory::leave(const std::string& address, bool is_silent, int64_t waited_ns,
                       env::MonotonicTime now) {
  MutexLock lock(mutex_);
  if (departures_.size() > kRememberedMax) departures_.clear();
  Departure& last = departures_[key_of(address)];
  last = {policy::on_leaving({.is_silent = is_silent,
                              .waited_ns = waited_ns,
                              .last_pause_ns = last.avoidance.pause_ns,
                              .is_avoided = last.is_recent(now),
                              .used_ns = last.used_ns(now)}),
          now};
}

void NodeMemory::note_service(const std::string& address, env::MonotonicTime started_at) {
  MutexLock lock(mutex_);
  const auto found = departures_.find(key_of(address));
  if (found == departures_.end()) return;
  Departure& departure = found->second;
  if (!departure.returned_at && started_at >= departure.left_at) departure.returned_at = started_at;
}

bool NodeMemory::is_avoided(const std::string& address, env::MonotonicTime now) const {
  MutexLock lock(mutex_);
  const auto found = departures_.find(key_of(address));
  return found != departures_.end() && !found->second.returned_at && found->second.is_recent(now);
}

bool NodeMemory::has_stalled(const std::string& address, env::MonotonicTime now) const {
  MutexLock lock(mutex_);
  const auto found = departures_.find(key_of(address));
  return found != departures_.end() && found->second.avoidance.has_stalled &&
         found->second.used_ns(now) < policy::kTrialNs;
}

}  // namespace multiraft::client

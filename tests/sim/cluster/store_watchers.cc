#include "store_watchers.h"

#include <algorithm>
#include <utility>

#include "base/coverage.h"
#include "random_time.h"

namespace multiraft::sim {

StoreWatchers::StoreWatchers(Machines& machines, const Settings& settings, StoreCalls& calls,
                             StoreHistory& history)
    : machines_(machines),
      election_ns_(settings.election_ns()),
      calls_(calls),
      history_(history),
      random_(settings.seed ^ 0xe7cd02) {
  watchers_.back().key = "k0";
}

void StoreWatchers::begin() {
  for (Watcher& watcher : watchers_) {
    connect(watcher);
    if (!records(watcher)) fidget(watcher);
  }
}

bool StoreWatchers::caught_up() const {
  return std::ranges::all_of(
      watchers_, [&](const Watcher& watcher) { return watcher.next > history_.newest_told(); });
}

void StoreWatchers::connect(Watcher& watcher) {
  watcher.call = calls_.open(
      "/etcdserverpb.Watch/Watch",
      [this, &watcher](const std::string& message) {
        etcdserverpb::WatchResponse response;
        if (response.ParseFromString(message)) return take(watcher, response);
        machines_.violate("WRONG: a message for a watcher of the store does not parse");
      },
      [this, &watcher](grpc::Code code, const std::string& text) {
        // Any other code ends the watch of a real client for good.
        if (code != grpc::Code::kUnavailable) machines_.violate("WRONG: a watch ends: " + text);
        connect_later(watcher);
      });
  etcdserverpb::WatchRequest request;
  etcdserverpb::WatchCreateRequest& create = *request.mutable_create_request();
  create.set_key(watcher.key.empty() ? "a" : watcher.key);
  create.set_range_end(watcher.key.empty() ? "z" : "");
  create.set_start_revision(watcher.next);
  create.set_prev_kv(!records(watcher));
  watcher.call->write(request.SerializeAsString());
}

void StoreWatchers::connect_later(Watcher& watcher) {
  std::exchange(watcher.call, nullptr)->cancel();
  calls_.later(election_ns_ / 4, [this, &watcher] { connect(watcher); });
}

void StoreWatchers::fidget(Watcher& watcher) {
  if (watcher.call) {
    watcher.call->set_client_reading(is_calm_ || random_.chance(0.6));
    etcdserverpb::WatchRequest request;
    request.mutable_progress_request();
    watcher.call->write(request.SerializeAsString());
    if (!is_calm_ && random_.chance(0.1)) connect_later(watcher);
  }
  calls_.later(draw_ns(random_, election_ns_ / 4, 3 * election_ns_),
               [this, &watcher] { fidget(watcher); });
}

void StoreWatchers::take(Watcher& watcher, const etcdserverpb::WatchResponse& response) {
  if (response.canceled()) {
    MR_COVERAGE("sim: history of the store gone for a watcher");
    const int64_t compacted = response.compact_revision();
    if (compacted <= watcher.next || compacted > history_.compacted_max()) {
      return machines_.violate("WRONG: a watch of the store is cancelled without a reason");
    }
    watcher.next = compacted;
    return connect_later(watcher);
  }
  if (response.created()) return;
  if (response.events().empty() && response.header().revision() >= watcher.next) {
    return advance(watcher, response.header().revision(), {});
  }
  for (auto first = response.events().begin(); first != response.events().end();) {
    const int64_t revision = first->kv().mod_revision();
    const auto end = std::find_if(first, response.events().end(), [&](const mvccpb::Event& event) {
      return event.kv().mod_revision() != revision;
    });
    advance(watcher, revision, {first, end});
    first = end;
  }
}

void StoreWatchers::advance(Watcher& watcher, int64_t revision, StoreHistory::Events events) {
  const int64_t from = std::exchange(watcher.next, revision + 1);
  if (revision < from) {
    return machines_.violate("TWICE: a watcher is told of revision " + std::to_string(revision));
  }
  if (records(watcher)) return history_.record(events);
  history_.told(revision, [this, key = watcher.key, from, revision, events = std::move(events)] {
    for (int64_t skipped = from; skipped < revision; ++skipped) {
      std::string violation = difference(key, skipped, {});
      if (!violation.empty()) return violation;
    }
    return difference(key, revision, events);
  });
}

std::string StoreWatchers::difference(const std::string& key, int64_t revision,
                                      const StoreHistory::Events& told) const {
  const std::string who = "a watcher of the store, at revision " + std::to_string(revision) + ",";
  const StoreHistory::State& before = history_.state_at(revision - 1);
  size_t next = 0;
  for (mvccpb::Event wanted : history_.events_at(revision)) {
    if (!key.empty() && wanted.kv().key() != key) continue;
    if (next == told.size()) return "LOST: " + who + " misses an event";
    const mvccpb::Event& got = told[next++];
    const auto previous = before.find(wanted.kv().key());
    if (previous != before.end() && (got.has_prev_kv() || revision > history_.compacted_max())) {
      *wanted.mutable_prev_kv() = previous->second;
    }
    if (got.SerializeAsString() != wanted.SerializeAsString()) {
      return "WRONG: " + who + " is told " + got.ShortDebugString();
    }
  }
  return next == told.size() ? "" : "INVENTED: " + who + " is told of too many events";
}

}  // namespace multiraft::sim

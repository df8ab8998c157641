#include "history_clients.h"

#include <algorithm>
#include <utility>

#include "registry/view.h"

namespace multiraft::sim {

void HistoryClients::begin() {
  if (!machines_.settings().history) return;
  faults_.begin();
  readers_.begin();
  // A feed makes its ranges save every row, which would hide the rules for snapshots alone.
  for (uint64_t i = scene_.random().below(3); i > 0; --i) {
    consumers_.emplace_back(scene_, i == 1 ? "a" : "b").begin();
  }
}

void HistoryClients::process_ended(uint64_t node) {
  for (FeedConsumer& consumer : consumers_) consumer.process_ended(node);
}

bool HistoryClients::succeed_under_load(int64_t limit_ns, std::string& missing) {
  if (!machines_.settings().history) return true;
  // Under a shrunk limit, the snapshot of a coordinator that has died can take a range's only
  // place.
  limit_ns += 60 * env::kSecond;
  const uint64_t before = readers_.successes();
  const bool succeeds = machines_.wait([&] { return readers_.successes() > before; }, limit_ns);
  missing = readers_.last_refusal();
  readers_.end();
  scene_.end_writes();
  for (FeedConsumer& consumer : consumers_) consumer.calm_down();
  return succeeds;
}

bool HistoryClients::leave_nothing(int64_t limit_ns, std::string& missing) {
  if (!machines_.settings().history) return true;
  limit_ns += 60 * env::kSecond;  // The pins of a snapshot whose coordinator has died stay so long.
  const auto is_acknowledged = [&] {
    missing = "a call of a snapshot is not answered";
    return readers_.are_idle() && scene_.have_writes_ended(missing) &&
           delete_unread_feeds(missing) &&
           std::ranges::all_of(consumers_,
                               [&](FeedConsumer& each) { return each.has_caught_up(missing); }) &&
           scene_.truth().has_no_saved_rows(missing);
  };
  // Small limits may let a range trim only a few rows per second.
  for (size_t rows = scene_.truth().saved_rows(); !machines_.wait(is_acknowledged, limit_ns);) {
    const size_t before = std::exchange(rows, scene_.truth().saved_rows());
    if (rows >= before) return false;
  }
  // The saved rows are gone now, which a watch from an old position must notice.
  for (FeedConsumer& consumer : consumers_) consumer.rewind();
  if (!machines_.wait(is_acknowledged, limit_ns)) return false;
  for (FeedConsumer& consumer : consumers_) consumer.end();
  have_consumers_ended_ = true;
  const auto is_unpinned = [&] {
    if (!delete_unread_feeds(missing)) return false;
    const std::vector<kv::Pin>& pins = scene_.truth().pins().parts();
    if (!pins.empty()) missing = "pin " + std::to_string(pins.front().id) + " is left";
    return pins.empty() && scene_.truth().has_no_saved_rows(missing);
  };
  return machines_.wait(is_unpinned, limit_ns);
}

/// A creation with an unknown outcome may arrive after its consumer has deleted the feed.
bool HistoryClients::delete_unread_feeds(std::string& missing) {
  for (const uint64_t node : machines_.serving()) {
    const auto feeds = machines_.node(node).controller().view()->feeds();
    for (const registry::FeedRecord& feed : *feeds) {
      const bool is_read = std::ranges::count(consumers_, feed.name, &FeedConsumer::feed) > 0;
      if (is_read && !have_consumers_ended_) continue;
      missing = "feed " + feed.name + " cannot be deleted";
      if (std::exchange(is_deleting_, true)) return false;
      scene_.calls().call<service::Done>(
          [name = feed.name](keyspace::Router& router, auto done) {
            router.feeds().remove(router.local_caller(), name, std::move(done));
          },
          [this](const auto&) { is_deleting_ = false; });
      return false;
    }
  }
  return true;
}

}  // namespace multiraft::sim

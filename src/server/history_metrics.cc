#include "server/history_metrics.h"

#include <functional>

namespace multiraft::server {

void add_history(const node::KvNodeStats& kv, const service::Health& health, Families& f) {
  const auto each_feed = [&](const char* name, const char* help, auto field) {
    for (const service::FeedHealth& feed : health.feeds) {
      f.gauges(name, help, "feed", {{feed.name, std::invoke(field, feed)}});
    }
  };
  each_feed("multiraft_feed_history_bytes",
            "Saved rows that a feed holds, in one replica of each range of the cluster",
            &service::FeedHealth::history_bytes);
  each_feed("multiraft_feed_lag_seconds", "Age of the oldest unacknowledged change of a feed",
            &service::FeedHealth::lag_seconds);
  each_feed(
      "multiraft_feed_checkpoint_age_seconds",
      "Time since the consumer of a feed got a checkpoint; 0 if no running node has sent one",
      [](const service::FeedHealth& feed) { return feed.checkpoint_age_seconds.value_or(0); });
  each_feed("multiraft_feed_lost",
            "1 if a feed has lost changes and its consumer has no new copy yet",
            &service::FeedHealth::has_open_loss);
  f.gauge("multiraft_history_bytes",
          "Saved rows that snapshots and feeds hold in the replicas of this node",
          kv.pins.saved_bytes);
  f.gauge("multiraft_history_snapshots", "Snapshots of the keyspace that pin a range led here",
          kv.pins.snapshots);
  f.counters("multiraft_history_pins_dropped_total",
             "Pins of snapshots and feeds that this node has dropped, one for each range", "reason",
             {{"expired", kv.pins.dropped_expired},
              {"deleted", kv.pins.dropped_deleted},
              {"space", kv.pins.dropped_for_space}});
  f.counters("multiraft_history_cuts_total",
             "Attempts of this node to find an instant for a snapshot or a checkpoint", "outcome",
             {{"succeeded", kv.cuts}, {"failed", kv.failed_cuts}});
}

}  // namespace multiraft::server

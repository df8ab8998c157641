#include "keyspace/history/feed_restarts.h"

#include <utility>

#include "base/feature.h"

namespace multiraft::keyspace {
namespace {

void record_restart(RangeCaller& ranges, const Caller& caller,
                    const registry::NoteFeedRestart& command,
                    Callback<void(service::Refusal)> done) {
  change_feed_record(ranges, caller, command,
                     [done = std::move(done)](const ChangeReply& reply) mutable {
                       done(reply.is_ok() ? std::nullopt : service::Refusal(reply.error()));
                     });
}

}  // namespace

void check_pins(RangeCaller& ranges, const Caller& caller, FoundFeed feed,
                Router::Done<FoundFeed> done) {
  const FeedSpan span = feed.pins();
  advance_feed(
      ranges, service::authorized(caller), span, {{span.start, {}}},
      [feed = std::move(feed), done = std::move(done)](const Routed<FeedAdvance>& pins) mutable {
        if (!pins.is_ok() && pins.error().reason != kCompacted) return done({{pins.error()}});
        feed.health.is_lost = !pins.is_ok();
        done({{std::move(feed)}});
      });
}

void note_restart(RangeCaller& ranges, const Caller& caller, const FoundFeed& feed,
                  bool clears_owner, Callback<void(service::Refusal)> done) {
  // A feed whose creation has not finished has promised nothing yet.
  if (feed.record.pinnings == 0 ||
      !has_feature(ranges.peers.cluster_version(), Feature::kFeedProgress)) {
    return done(std::nullopt);
  }
  const registry::NoteFeedRestart command{feed.record.number, 0, clears_owner};
  check_pins(ranges, caller, {feed.record, feed.health, feed.is_current},
             [&ranges, caller, command, is_reported = feed.health.is_lost,
              done = std::move(done)](const Routed<FoundFeed>& checked) mutable {
               // The pinning waits longer for an election than the check does, so it still runs.
               const bool is_lost = checked.is_ok() ? checked.value().health.is_lost : is_reported;
               if (!is_lost) return done(std::nullopt);
               record_restart(ranges, caller, command, std::move(done));
             });
}

void note_complete_copy(RangeCaller& ranges, const Caller& caller, const FoundFeed& feed,
                        Callback<void(service::Refusal)> done) {
  if (!feed.record.awaits_copy(feed.part)) return done(std::nullopt);
  record_restart(ranges, caller, {feed.record.number, feed.record.open_restart, false, feed.part},
                 std::move(done));
}

}  // namespace multiraft::keyspace

#include "keyspace/history/feeds.h"

#include <algorithm>
#include <optional>
#include <utility>

#include "base/feature.h"
#include "keyspace/history/feed_lookup.h"
#include "keyspace/history/feed_pins.h"
#include "keyspace/history/feed_restarts.h"
#include "keyspace/history/pin_calls.h"
#include "keyspace/range_caller.h"
#include "service/administration.h"
#include "service/authorization.h"

namespace multiraft::keyspace {
namespace {

FeedDefinition definition_of(const registry::FeedRecord& feed) {
  FeedDefinition definition{feed.name, feed.start, feed.end, feed.user};
  definition.compact = feed.is_compact;
  definition.parts = feed.boundaries();
  return definition;
}

FeedStatus feed_status_of(const registry::FeedRecord& feed, const service::FeedHealth& health) {
  FeedStatus status{definition_of(feed),    health.is_lost,           health.history_bytes,
                    health.lag_seconds,     feed.consumer.owner != 0, health.loss,
                    feed.open_restart != 0, feed.is_created_by_user};
  status.checkpoint_age_seconds = health.checkpoint_age_seconds;
  for (const registry::FeedPartRecord& part : feed.parts) {
    status.parts.push_back({part.consumer.owner != 0, part.awaits_copy});
    status.has_consumer |= part.consumer.owner != 0;
  }
  if (health.slowest_part && *health.slowest_part < feed.parts.size()) {
    status.slowest_part = health.slowest_part;
  }
  return status;
}

service::Error compact_feed_conflict(const std::string& name) {
  return {StatusCode::kConflict, "feed " + name +
                                     " is compact, and cannot keep every change again: choose "
                                     "another name, or delete it first"};
}

service::Refusal check_feed_operator(const Caller& caller, std::string_view name) {
  service::Refusal refused =
      service::authorize(caller, service::role_for_feed(caller, name, auth::Role::kOperator));
  if (refused && service::is_backup_user(caller)) {
    refused->detail = "the name of the feed does not begin with \"backup-\", so " + refused->detail;
  }
  return refused;
}

/// For a caller that check_feed_operator() has refused. Returns nullopt if the name is its own.
service::Refusal check_own_name(RangeCaller& ranges, const Caller& caller, std::string_view name,
                                service::Error refused) {
  if (!caller.user) return refused;
  const std::string& user = caller.user->name;
  if (!has_feature(ranges.peers.cluster_version(), Feature::kSharedFeeds)) {
    if (registry::is_feed_name_of(user, name)) {
      refused.detail = "until all nodes are upgraded to cluster version " +
                       std::to_string(version_of(Feature::kSharedFeeds)) + ", " + refused.detail;
    }
    return refused;
  }
  if (registry::is_feed_name_of(user, name)) return std::nullopt;
  if (registry::is_feed_name(user + '.') && registry::is_feed_name_of(user, user + '.')) {
    refused.detail = "a writer may create and delete feeds whose names begin with \"" + user +
                     ".\". Otherwise " + refused.detail;
  }
  return refused;
}

/// A feed slows down the writers of its keys, so only one of them may create it.
service::Refusal check_own_feed(const Caller& caller, const FeedDefinition& feed) {
  if (!feed.user.empty() && feed.user != caller.user->name) {
    return service::Error{StatusCode::kInvalidArgument,
                          "a feed for another user needs the role operator: leave out \"user\"",
                          {},
                          service::kForbidden};
  }
  return service::authorize(caller, kFirstRangeGroup,
                            auth::Interval{auth::Role::kWriter, feed.start, feed.end});
}

service::Error unfinished_feed_error(service::Error cause) {
  if (cause.reason == kNoSuchFeed) {
    return {StatusCode::kUnknownOutcome,
            "the feed was deleted meanwhile, or this node cannot read the registry; repeat the "
            "request to create it"};
  }
  cause.detail =
      "the feed exists, but may not keep the changes of all its keys yet; repeat the request, or "
      "delete the feed: " +
      cause.detail;
  if (cause.code == StatusCode::kUnavailable) return {StatusCode::kUnknownOutcome, cause.detail};
  return cause;
}

void pin_created_feed(RangeCaller& ranges, const Caller& caller, const FoundFeed& feed,
                      Router::Done<FeedStatus> done) {
  FeedStatus status = feed_status_of(feed.record, feed.health);
  status.is_lost = false;
  pin_feed(ranges, caller, feed_span_of(feed.record),
           [&ranges, caller, number = feed.record.number, status = std::move(status),
            done = std::move(done)](const Routed<service::Done>& pinned) mutable {
             if (!pinned.is_ok()) return done({{unfinished_feed_error(pinned.error())}});
             record_pinning(ranges, caller, number,
                            [status = std::move(status),
                             done = std::move(done)](const ChangeReply& reply) mutable {
                              if (reply.is_ok()) return done({{std::move(status)}});
                              done({{unfinished_feed_error(reply.error())}});
                            });
           });
}

void finish_feed(RangeCaller& ranges, const Caller& caller, const FoundFeed& feed,
                 Router::Done<FeedStatus> done) {
  note_restart(
      ranges, caller, feed, /*clears_owner=*/false,
      [&ranges, caller, found = feed, done = std::move(done)](service::Refusal refused) mutable {
        if (refused) return done({{unfinished_feed_error(*refused)}});
        const auto known = ranges.service.administration().known_feeds();
        const registry::FeedRecord* const now = registry::find_feed(*known, found.record.name);
        if (now != nullptr && now->number == found.record.number) found.record = *now;
        pin_created_feed(ranges, caller, found, std::move(done));
      });
}

}  // namespace

service::Reply<FeedKeys> keys_of(const FeedDefinition& feed, FeedPart part) {
  if (!part) return {FeedKeys{feed.start, feed.end}};
  const size_t boundaries = feed.parts.size();
  if (boundaries == 0 || *part > boundaries) {
    return {wrong_part_error(feed.name, boundaries == 0 ? 0 : boundaries + 1)};
  }
  return {FeedKeys{*part == 0 ? feed.start : feed.parts[*part - 1],
                   *part == boundaries ? feed.end : feed.parts[*part]}};
}

std::string_view explain_loss(nodes::FeedLoss loss) {
  switch (loss) {
    case nodes::FeedLoss::kHistoryLimit:
      return "its unacknowledged changes exceeded -history_max_mb in one range; read it sooner, "
             "raise that limit, or use a compact feed";
    case nodes::FeedLoss::kDiskSpace:
      return "a node had no disk space for its unacknowledged changes; read it sooner, or free or "
             "enlarge the disks";
    case nodes::FeedLoss::kLargeWrite:
      return "one write replaced more than 64 MiB of values in one range; write smaller batches, "
             "or use a compact feed";
    case nodes::FeedLoss::kUnknown:
      break;
  }
  return "the cause is not known, for example after a recovery or a restart; search the logs of "
         "the nodes for `history dropped`";
}

// The record comes before the pins, because leaders drop the pins of a number without a record.
void Feeds::create(const Caller& caller, FeedDefinition definition, Router::Done<FeedStatus> done) {
  service::Refusal refused = check_feed_operator(caller, definition.name);
  const bool is_by_user = refused.has_value();
  if (is_by_user) {
    refused = check_own_name(ranges_, caller, definition.name, *refused);
    if (!refused) refused = check_own_feed(caller, definition);
    if (refused) return done({{*refused}});
    definition.user = caller.user->name;
  }
  registry::FeedRecord wanted{std::move(definition.name), 0, std::move(definition.start),
                              std::move(definition.end), std::move(definition.user)};
  wanted.divide_at(definition.parts);
  if (std::string fault = registry::fault_of(wanted); !fault.empty()) {
    return done({{service::Error{StatusCode::kInvalidArgument, std::move(fault)}}});
  }
  const registry::PutFeed command{wanted.name,
                                  wanted.start,
                                  wanted.end,
                                  wanted.user,
                                  0,
                                  definition.compact.value_or(false),
                                  std::move(definition.parts),
                                  is_by_user};
  const bool refuses_compact = definition.compact == false;
  const auto known = ranges_.service.administration().known_feeds();
  if (const auto* feed = registry::find_feed(*known, command.name);
      refuses_compact && feed && feed->is_compact) {
    return done({{compact_feed_conflict(command.name)}});
  }
  auto recorded = [&ranges = ranges_, allowed = service::authorized(caller), command,
                   refuses_compact, done = std::move(done)](const ChangeReply& reply) mutable {
    if (!reply.is_ok()) return done({{reply.error()}});
    auto found = [&ranges, allowed, command, refuses_compact,
                  done = std::move(done)](const Routed<FoundFeed>& feed) mutable {
      if (!feed.is_ok()) return done({{unfinished_feed_error(feed.error())}});
      const registry::FeedRecord& record = feed.value().record;
      if (record.start != command.start || record.end != command.end ||
          (!command.boundaries.empty() && record.boundaries() != command.boundaries) ||
          (command.makes_compact && !record.is_compact)) {
        return done({{unfinished_feed_error({StatusCode::kNotFound, {}, {}, kNoSuchFeed})}});
      }
      if (refuses_compact && record.is_compact) return done({{compact_feed_conflict(record.name)}});
      finish_feed(ranges, allowed, feed.value(), std::move(done));
    };
    look_up_feed(ranges, allowed, command.name, auth::Role::kOperator, std::move(found));
  };
  ranges_.service.administration().change(caller, command, {}, std::move(recorded));
}

// The leaders drop the pins when they find the record gone (upkeep/pins). So a deletion does not
// wait for any range, and cannot be left half done.
void Feeds::remove(const Caller& caller, std::string name, Router::Done<service::Done> done) {
  std::string by_user;
  if (service::Refusal refused = check_feed_operator(caller, name)) {
    refused = check_own_name(ranges_, caller, name, *refused);
    if (refused) return done({{*refused}});
    by_user = caller.user->name;
  }
  name.resize(std::min(name.size(), registry::kFeedNameBytesMax + 1));
  service::Administration& administration = ranges_.service.administration();
  administration.change(
      caller, registry::DeleteFeed{std::move(name), std::move(by_user)}, {},
      [&administration, done = std::move(done)](const ChangeReply& reply) mutable {
        if (!reply.is_ok()) return done({{reply.error()}});
        // The next acknowledgement through this node must not find the feed any more.
        administration.list_feeds([done = std::move(done)](const service::FeedList&) mutable {
          done({{service::Done{}}});
        });
      });
}

void Feeds::list(const Caller& caller, Router::Done<std::vector<FeedStatus>> done) {
  if (!caller.user) {
    if (auto refused = service::authorize(caller, auth::Role::kMonitor)) return done({{*refused}});
  }
  ranges_.service.administration().list_feeds(
      [caller, done = std::move(done)](const service::FeedList& list) mutable {
        std::vector<FeedStatus> visible;
        for (size_t i = 0; i < list.feeds->size(); ++i) {
          const registry::FeedRecord& feed = (*list.feeds)[i];
          if (authorize_for_feed(caller, feed, auth::Role::kMonitor)) continue;
          visible.push_back(feed_status_of(feed, list.health.at(i)));
        }
        done({{std::move(visible)}});
      });
}

void Feeds::status(const Caller& caller, std::string name, Router::Done<FeedStatus> done) {
  look_up_feed(ranges_, caller, std::move(name), auth::Role::kMonitor,
               [done = std::move(done)](const Routed<FoundFeed>& feed) mutable {
                 if (!feed.is_ok()) return done({{feed.error()}});
                 done({{feed_status_of(feed.value().record, feed.value().health)}});
               });
}

void Feeds::definition(const Caller& caller, std::string name, Router::Done<FeedDefinition> done) {
  look_up_own_feed(ranges_, caller, std::move(name),
                   [done = std::move(done)](const Routed<FoundFeed>& feed) mutable {
                     if (!feed.is_ok()) return done({{feed.error()}});
                     done({{definition_of(feed.value().record)}});
                   });
}

}  // namespace multiraft::keyspace

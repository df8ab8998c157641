#include "keyspace/history/feeds.h"

#include <algorithm>
#include <optional>
#include <utility>

#include "keyspace/history/feed_pins.h"
#include "keyspace/history/pin_calls.h"
#include "keyspace/range_caller.h"
#include "service/administration.h"
#include "service/authorization.h"

namespace multiraft::keyspace {
namespace {

using ChangeReply = service::Reply<service::ChangeAnswer>;

struct FoundFeed {
  registry::FeedRecord record;
  service::FeedHealth health;
  bool is_current = false;  ///< Otherwise the name may have been given to a new feed since.
};

service::Error outdated_feeds_error() {
  return {StatusCode::kUnavailable,
          "this node cannot read the registry (group 0), so it may not know the current feed of "
          "this name; try again, or try another node"};
}

FeedDefinition definition_of(const registry::FeedRecord& feed) {
  return {feed.name, feed.start, feed.end, feed.user};
}

FeedSpan feed_span_of(const registry::FeedRecord& feed) {
  return {feed.number, feed.start, feed.end};
}

FeedStatus feed_status_of(const registry::FeedRecord& feed, const service::FeedHealth& health) {
  return {definition_of(feed), health.is_lost, health.history_bytes, health.lag_seconds};
}

service::Refusal check_feed_operator(const RangeCaller& ranges, const Caller& caller,
                                     std::string_view name) {
  service::Refusal refused =
      service::authorize(caller, service::role_for_feed(caller, name, auth::Role::kOperator));
  if (refused && service::is_backup_user(caller)) {
    refused->detail = "the name of the feed does not begin with \"backup-\", so " + refused->detail;
  }
  return refused ? refused : pins_upgrade_error(ranges.peers);
}

/// The feed's own user needs no role.
service::Refusal authorize_for_feed(const Caller& caller, const registry::FeedRecord& feed,
                                    auth::Role role) {
  if (caller.user && caller.user->name == feed.user) return std::nullopt;
  service::Refusal refused =
      service::authorize(caller, service::role_for_feed(caller, feed.name, role));
  if (refused && caller.user) {
    const std::string& user = caller.user->name;
    refused->detail = "the feed does not belong to user " + user +
                      ": if it should, repeat its `multiraftctl feed create` with --user " + user +
                      ". Otherwise " + refused->detail;
  }
  return refused;
}

/// Brings the registry of this node up to date first.
void look_up_feed(RangeCaller& ranges, const Caller& caller, std::string name, auth::Role role,
                  Router::Done<FoundFeed> done) {
  // A user must be able to learn that its feed is gone, so any user may ask for any name.
  if (!caller.user) {
    if (service::Refusal refused = service::authorize(caller, role)) return done({{*refused}});
  }
  if (service::Refusal refused = pins_upgrade_error(ranges.peers)) return done({{*refused}});
  ranges.service.administration().list_feeds(
      [caller, role, name = std::move(name),
       done = std::move(done)](const service::FeedList& list) mutable {
        const registry::FeedRecord* const feed = registry::find_feed(*list.feeds, name);
        // A 404 stops the consumer permanently, so only a current registry may cause one.
        if (feed == nullptr && !list.is_current) return done({{outdated_feeds_error()}});
        if (feed == nullptr) {
          return done({{service::Error{StatusCode::kNotFound,
                                       "there is no feed with this name; GET /v1/feeds or "
                                       "`multiraftctl feed list` shows the feeds",
                                       {},
                                       kNoSuchFeed}}});
        }
        if (auto refused = authorize_for_feed(caller, *feed, role)) return done({{*refused}});
        done({{FoundFeed{*feed, list.health.at(static_cast<size_t>(feed - list.feeds->data())),
                         list.is_current}}});
      });
}

/// For the frequent calls of a consumer, which do not wait for the registry if they need not.
void look_up_own_feed(RangeCaller& ranges, const Caller& caller, std::string name,
                      Router::Done<FoundFeed> done) {
  const auto known = ranges.service.administration().known_feeds();
  const registry::FeedRecord* const feed = registry::find_feed(*known, name);
  if (feed != nullptr && !authorize_for_feed(caller, *feed, auth::Role::kAdmin)) {
    return done({{FoundFeed{*feed, {}}}});
  }
  look_up_feed(ranges, caller, std::move(name), auth::Role::kAdmin, std::move(done));
}

/// The node vouches for this itself, so the registry checks no user.
void record_pinning(RangeCaller& ranges, const Caller& caller, uint64_t number,
                    Callback<void(ChangeReply)> done) {
  ranges.service.administration().change(Caller::unrestricted(caller.account),
                                         registry::FeedPinned{number}, {}, std::move(done));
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

void finish_feed(RangeCaller& ranges, const Caller& caller, const FoundFeed& feed,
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

bool is_position_of(const registry::FeedRecord& feed, const WatchPosition& position) {
  return !position.empty() && position.begin()->first == feed.start &&
         (feed.end.empty() || position.rbegin()->first < feed.end);
}

}  // namespace

// The record comes before the pins, because leaders drop the pins of a number without a record.
void Feeds::create(const Caller& caller, FeedDefinition definition, Router::Done<FeedStatus> done) {
  if (service::Refusal refused = check_feed_operator(ranges_, caller, definition.name)) {
    return done({{*refused}});
  }
  registry::FeedRecord wanted{std::move(definition.name), 0, std::move(definition.start),
                              std::move(definition.end), std::move(definition.user)};
  if (std::string fault = registry::fault_of(wanted); !fault.empty()) {
    return done({{service::Error{StatusCode::kInvalidArgument, std::move(fault)}}});
  }
  const registry::PutFeed command{wanted.name, wanted.start, wanted.end, wanted.user};
  auto recorded = [&ranges = ranges_, allowed = service::authorized(caller), command,
                   done = std::move(done)](const ChangeReply& reply) mutable {
    if (!reply.is_ok()) return done({{reply.error()}});
    auto found = [&ranges, allowed, command,
                  done = std::move(done)](const Routed<FoundFeed>& feed) mutable {
      if (!feed.is_ok()) return done({{unfinished_feed_error(feed.error())}});
      const registry::FeedRecord& record = feed.value().record;
      if (record.start != command.start || record.end != command.end) {
        return done({{unfinished_feed_error({StatusCode::kNotFound, {}, {}, kNoSuchFeed})}});
      }
      finish_feed(ranges, allowed, feed.value(), std::move(done));
    };
    look_up_feed(ranges, allowed, command.name, auth::Role::kOperator, std::move(found));
  };
  ranges_.service.administration().change(caller, command, {}, std::move(recorded));
}

// The leaders drop the pins when they find the record gone (upkeep/pins). So a deletion does not
// wait for any range, and cannot be left half done.
void Feeds::remove(const Caller& caller, std::string name, Router::Done<service::Done> done) {
  if (service::Refusal refused = check_feed_operator(ranges_, caller, name)) {
    return done({{*refused}});
  }
  name.resize(std::min(name.size(), registry::kFeedNameBytesMax + 1));
  service::Administration& administration = ranges_.service.administration();
  administration.change(
      caller, registry::DeleteFeed{std::move(name)}, {},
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

void Feeds::acknowledge(const Caller& caller, std::string name, WatchPosition position,
                        Router::Done<service::Done> done) {
  auto advance = [&ranges = ranges_, allowed = service::authorized(caller),
                  position = std::move(position),
                  done = std::move(done)](const Routed<FoundFeed>& feed) mutable {
    if (!feed.is_ok()) return done({{feed.error()}});
    const registry::FeedRecord& record = feed.value().record;
    if (!is_position_of(record, position)) {
      return done({{service::Error{StatusCode::kInvalidArgument,
                                   "the position belongs to other keys than those of feed " +
                                       record.name + ": watch exactly the keys of the feed"}}});
    }
    auto advanced = [&ranges, allowed, name = record.name, number = record.number,
                     done = std::move(done)](Routed<service::Done> reply) mutable {
      if (reply.is_ok() || reply.error().reason != kCompacted) return done(std::move(reply));
      // The pins of a deleted feed are gone too, and a consumer that hears of a loss starts afresh.
      look_up_feed(ranges, allowed, std::move(name), auth::Role::kAdmin,
                   [number, reply = std::move(reply),
                    done = std::move(done)](const Routed<FoundFeed>& now) mutable {
                     if (!now.is_ok()) return done({{now.error()}});
                     const bool is_same =
                         now.value().is_current && now.value().record.number == number;
                     is_same ? done(std::move(reply)) : done({{outdated_feeds_error()}});
                   });
    };
    advance_feed(ranges, allowed, feed_span_of(record), std::move(position), std::move(advanced));
  };
  look_up_own_feed(ranges_, caller, std::move(name), std::move(advance));
}

// The ranges are pinned whatever the reports say, because those may not show a loss yet.
void Feeds::restart(const Caller& caller, std::string name, Router::Done<service::Done> done) {
  auto pin = [&ranges = ranges_, allowed = service::authorized(caller),
              done = std::move(done)](const Routed<FoundFeed>& found) mutable {
    if (!found.is_ok()) return done({{found.error()}});
    const FoundFeed& feed = found.value();
    if (!feed.is_current) return done({{outdated_feeds_error()}});
    auto pinned = [&ranges, allowed, number = feed.record.number,
                   is_news = feed.health.is_lost || feed.health.is_unfinished,
                   done = std::move(done)](Routed<service::Done> reply) mutable {
      if (!reply.is_ok() || !is_news) return done(std::move(reply));
      // The feed works even if this fails. Its state then follows with the next reports.
      record_pinning(ranges, allowed, number, [done = std::move(done)](const ChangeReply&) mutable {
        done({{service::Done{}}});
      });
    };
    pin_feed(ranges, allowed, feed_span_of(feed.record), std::move(pinned));
  };
  look_up_feed(ranges_, caller, std::move(name), auth::Role::kAdmin, std::move(pin));
}

}  // namespace multiraft::keyspace

#include "keyspace/history/feed_lookup.h"

#include <utility>

#include "keyspace/history/feeds.h"
#include "keyspace/history/pin_calls.h"

namespace multiraft::keyspace {

service::Error outdated_feeds_error() {
  return {StatusCode::kUnavailable,
          "this node cannot read the registry (group 0), so it may not know the current feed of "
          "this name; try again, or try another node"};
}

service::Error wrong_part_error(const std::string& name, size_t parts) {
  return {StatusCode::kInvalidArgument,
          parts == 0
              ? "feed " + name + " has no parts: leave out \"part\""
              : "feed " + name + " is shared in " + std::to_string(parts) +
                    " parts: name one with \"part\", from 0 to " + std::to_string(parts - 1)};
}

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

void look_up_feed(RangeCaller& ranges, const Caller& caller, std::string name, auth::Role role,
                  Router::Done<FoundFeed> done) {
  // A user must be able to learn that its feed is gone, so any user may ask for any name.
  if (!caller.user) {
    if (service::Refusal refused = service::authorize(caller, role)) return done({{*refused}});
  }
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

void look_up_own_feed(RangeCaller& ranges, const Caller& caller, std::string name,
                      Router::Done<FoundFeed> done) {
  const auto known = ranges.service.administration().known_feeds();
  const registry::FeedRecord* const feed = registry::find_feed(*known, name);
  if (feed != nullptr && !authorize_for_feed(caller, *feed, auth::Role::kAdmin)) {
    return done({{FoundFeed{*feed, {}}}});
  }
  look_up_feed(ranges, caller, std::move(name), auth::Role::kAdmin, std::move(done));
}

void change_feed_record(RangeCaller& ranges, const Caller& caller, service::Change change,
                        Callback<void(ChangeReply)> done) {
  service::Administration& administration = ranges.service.administration();
  auto changed = [&administration, done = std::move(done)](ChangeReply reply) mutable {
    // The caller need not know whether this was applied.
    if (!reply.is_ok() && reply.error().code == StatusCode::kUnknownOutcome) {
      return done({service::Error{StatusCode::kUnavailable, reply.error().detail}});
    }
    administration.list_feeds([reply = std::move(reply), done = std::move(done)](
                                  const service::FeedList&) mutable { done(std::move(reply)); });
  };
  administration.change(Caller::unrestricted(caller.account), std::move(change), {},
                        std::move(changed));
}

void record_pinning(RangeCaller& ranges, const Caller& caller, uint64_t number,
                    Callback<void(ChangeReply)> done) {
  ranges.service.administration().change(Caller::unrestricted(caller.account),
                                         registry::FeedPinned{number}, {}, std::move(done));
}

}  // namespace multiraft::keyspace

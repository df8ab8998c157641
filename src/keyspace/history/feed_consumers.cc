// The calls of Feeds that a consumer makes. A consumer owns its feed from its first acknowledgement
// on. It has stored a position by then, which contains its number, so a restart at any moment
// either finds the feed without an owner, or proves that it is the owner.

#include <algorithm>
#include <memory>
#include <utility>

#include "base/coverage.h"
#include "base/feature.h"
#include "base/span.h"
#include "keyspace/history/feed_lookup.h"
#include "keyspace/history/feed_restarts.h"
#include "keyspace/history/feeds.h"
#include "service/administration.h"
#include "service/authorization.h"

namespace multiraft::keyspace {
namespace {

using registry::FeedConsumer;
using registry::kUnnamedConsumer;

/// An acknowledgement or another process may change the record between reading and writing it.
constexpr int kOpeningAttemptsMax = 3;

std::string subject_of(const FoundFeed& feed) {
  return (feed.part ? "part " + std::to_string(*feed.part) + " of feed " : "feed ") +
         feed.record.name;
}

service::Error feed_in_use_error(const FoundFeed& feed) {
  return {StatusCode::kConflict,
          subject_of(feed) +
              " belongs to another consumer, which would lose the changes that you acknowledge: "
              "continue from that consumer's position, create a feed of your own, or take this one "
              "over with \"take_over\"",
          {},
          kFeedInUse};
}

service::Error taken_over_error(const FoundFeed& feed) {
  return {StatusCode::kConflict,
          "another process has opened " + subject_of(feed) +
              " since this one did: stop this consumer, or give it a feed of its own",
          {},
          kFeedTakenOver};
}

service::Error lost_feed_error(const FoundFeed& feed) {
  const std::string why = feed.health.is_lost
                              ? "is lost (" + std::string(explain_loss(feed.health.loss)) + ")"
                              : "does not have the changes after this position, because it was "
                                "lost, or a later position was acknowledged";
  return {StatusCode::kNotFound,
          subject_of(feed) + " " + why + ": discard the copy, and start again without a position",
          {},
          kCompacted};
}

/// Only a caller that neither has a session nor acknowledges may name the whole of a shared feed.
void select_part(Routed<FoundFeed>& found, FeedPart part, bool is_consumer) {
  if (!found.is_ok()) return;
  FoundFeed& feed = std::get<FoundFeed>(found.result);
  if (feed.record.has_consumer_for(part) || (!part && !is_consumer)) {
    feed.part = part;
  } else {
    found.result = feed.is_current ? wrong_part_error(feed.record.name, feed.record.parts.size())
                                   : outdated_feeds_error();
  }
}

/// Pinning the keys again is like creating the feed, so it needs the same grant.
service::Refusal check_creator(const Caller& caller, const registry::FeedRecord& feed) {
  if (!feed.is_created_by_user) return std::nullopt;
  return service::authorize(caller, kFirstRangeGroup,
                            auth::Interval{auth::Role::kWriter, feed.start, feed.end});
}

service::Refusal check_position(const FoundFeed& feed, const WatchPosition& position) {
  if (!position.empty() && position.begin()->first == feed.keys().start &&
      feed.keys().ends_after(position.rbegin()->first)) {
    return std::nullopt;
  }
  return service::Error{StatusCode::kInvalidArgument,
                        "the position belongs to other keys than those of " + subject_of(feed) +
                            (feed.part ? ": store one position for each part"
                                       : ": watch exactly the keys of the feed")};
}

/// The pins of a deleted feed are gone too, and a consumer that hears of a loss starts afresh. So
/// only a current registry that still has the same feed may confirm one.
void confirm_loss(RangeCaller& ranges, const Caller& caller, const FoundFeed& feed,
                  uint64_t session, Callback<void(service::Error)> done) {
  look_up_feed(ranges, caller, feed.record.name, auth::Role::kAdmin,
               [before = feed_span_of(feed.record), part = feed.part, session,
                done = std::move(done)](const Routed<FoundFeed>& found) mutable {
                 if (!found.is_ok()) return done(found.error());
                 FoundFeed now = found.value();
                 if (!now.is_current || now.record.number != before.number ||
                     now.record.is_compact != before.is_compact) {
                   return done(outdated_feeds_error());
                 }
                 now.part = part;
                 const bool is_replaced = session != 0 && session != now.consumer().session;
                 done(is_replaced ? taken_over_error(now) : lost_feed_error(now));
               });
}

void set_consumer(RangeCaller& ranges, const Caller& caller, const FoundFeed& feed,
                  const FeedConsumer& wanted, Callback<void(ChangeReply)> done) {
  change_feed_record(
      ranges, caller,
      registry::SetFeedConsumer{feed.record.number, feed.consumer(), wanted, feed.part},
      std::move(done));
}

/// A consumer that needs a new copy comes without a position, so nothing tells it from a stranger.
bool needs_new_copy(const FoundFeed& feed) {
  return feed.health.is_lost || feed.record.awaits_copy(feed.part);
}

/// The ranges are pinned whatever the reports say, because those may not show a loss yet.
void pin_again(RangeCaller& ranges, const Caller& caller, const FoundFeed& feed, bool clears_owner,
               Router::Done<service::Done> done) {
  auto pinned = [&ranges, caller, number = feed.record.number,
                 is_news = feed.health.is_lost || feed.health.is_unfinished,
                 done = std::move(done)](Routed<service::Done> reply) mutable {
    if (!reply.is_ok() || !is_news) return done(std::move(reply));
    // The feed works even if this fails. Its state then follows with the next reports.
    record_pinning(ranges, caller, number,
                   [&ranges, done = std::move(done)](const ChangeReply&) mutable {
                     // The next read through this node must not find the feed lost.
                     ranges.service.administration().list_feeds(
                         [done = std::move(done)](const service::FeedList&) mutable {
                           done({{service::Done{}}});
                         });
                   });
  };
  note_restart(ranges, caller, feed, clears_owner,
               [&ranges, caller, span = feed_span_of(feed.record),
                pinned = std::move(pinned)](service::Refusal refused) mutable {
                 if (refused) return pinned({{*refused}});
                 pin_feed(ranges, caller, span, std::move(pinned));
               });
}

/// Like look_up_feed(), but it reports a loss only if the ranges of the part confirm it.
void look_up_for_reading(RangeCaller& ranges, const Caller& caller, std::string name, FeedPart part,
                         bool is_consumer, Router::Done<FoundFeed> done) {
  look_up_feed(ranges, caller, std::move(name), auth::Role::kAdmin,
               [&ranges, caller, part, is_consumer,
                done = std::move(done)](Routed<FoundFeed> found) mutable {
                 select_part(found, part, is_consumer);
                 if (!found.is_ok() || !found.value().health.is_lost) return done(std::move(found));
                 check_pins(ranges, caller, found.value(), std::move(done));
               });
}

/// A first copy would show keys that are closed as lost as absent, and a consumer would then delete
/// what may be their last copy. A backup records the loss instead.
void check_first_copy(RangeCaller& ranges, const Caller& caller, const std::string& name,
                      FeedPart part, Callback<void(service::Refusal)> done) {
  if (!has_feature(ranges.peers.cluster_version(), Feature::kAcceptedLosses)) {
    return done(std::nullopt);
  }
  ranges.service.administration().list_fences([&ranges, caller, name, part, done = std::move(done)](
                                                  service::Reply<service::FenceList> list) mutable {
    if (!list.is_ok()) return done(list.error());
    if (list.value().table.loss_count() == 0) return done(std::nullopt);
    look_up_feed(
        ranges, caller, name, auth::Role::kAdmin,
        [caller, part, table = list.value().table,
         done = std::move(done)](Routed<FoundFeed> found) mutable {
          select_part(found, part, /*is_consumer=*/false);
          if (!found.is_ok()) return done(found.error());
          if (found.value().health.is_for_backup &&
              service::acts_as_backup(caller, /*claims_it=*/true)) {
            return done(std::nullopt);
          }
          const Span keys = found.value().keys();
          for (const registry::FenceRecord& fence : table.fences) {
            if (!fence.is_loss() || !fence.overlaps(keys.start, keys.end)) continue;
            return done(service::Error{StatusCode::kUnavailable, fence.note, {}, service::kFenced});
          }
          done(std::nullopt);
        });
  });
}

class FeedOpener : public std::enable_shared_from_this<FeedOpener> {
 public:
  FeedOpener(RangeCaller& ranges, const Caller& caller, std::string name, FeedOpening opening,
             Router::Done<FeedSession> done)
      : ranges_(ranges),
        caller_(caller),
        name_(std::move(name)),
        opening_(opening),
        done_(std::move(done)) {}

  void look_up() {
    ++attempts_;
    look_up_for_reading(ranges_, caller_, name_, opening_.part, /*is_consumer=*/true,
                        [self = shared_from_this()](const Routed<FoundFeed>& found) {
                          if (!found.is_ok()) return self->done_({{found.error()}});
                          self->feed_ = found.value();
                          self->decide();
                        });
  }

 private:
  void decide() {
    if (!feed_.is_current) return done_({{outdated_feeds_error()}});
    if (!opening_.has_position) {
      if (auto refused = check_creator(caller_, feed_.record)) return done_({{*refused}});
    }
    const FeedConsumer& known = feed_.consumer();
    if (opening_.instance != 0 && opening_.instance == known.instance && !feed_.health.is_lost) {
      return finish({known.session, known.reader});
    }
    const uint64_t owner = known.owner;
    if (opening_.has_position) {
      // The position of a consumer that has never opened the feed has no number.
      const bool is_own = owner <= kUnnamedConsumer || owner == opening_.consumer;
      if (!is_own && !opening_.takes_over) return done_({{feed_in_use_error(feed_)}});
      if (feed_.health.is_lost) return done_({{lost_feed_error(feed_)}});
      return begin_session(is_own ? opening_.consumer : 0, owner);
    }
    if (owner == 0 || needs_new_copy(feed_) || opening_.takes_over) return begin_session(0, 0);
    // The owner may have learned of a loss that the reports do not show yet.
    check_pins(ranges_, caller_, feed_,
               [self = shared_from_this()](const Routed<FoundFeed>& checked) {
                 if (!checked.is_ok()) return self->done_({{checked.error()}});
                 self->feed_ = checked.value();
                 if (self->feed_.health.is_lost) return self->begin_session(0, 0);
                 self->done_({{feed_in_use_error(self->feed_)}});
               });
  }

  /// Sessions continue from the feed's number, so those of an earlier feed of this name are lower.
  void begin_session(uint64_t consumer, uint64_t owner) {
    const uint64_t session = std::max(feed_.consumer().session, feed_.record.number) + 1;
    if (consumer <= kUnnamedConsumer) consumer = session;
    const FeedConsumer wanted{session, consumer, opening_.takes_over ? consumer : owner,
                              opening_.instance};
    set_consumer(ranges_, caller_, feed_, wanted,
                 [self = shared_from_this(), session, consumer](const ChangeReply& reply) {
                   if (reply.is_ok()) return self->finish({session, consumer});
                   const bool may_retry = reply.error().code == StatusCode::kUnavailable &&
                                          self->attempts_ < kOpeningAttemptsMax;
                   may_retry ? self->look_up() : self->done_({{reply.error()}});
                 });
  }

  /// The restart comes last. Otherwise a retry would find a feed that is intact, and has an owner.
  void finish(FeedSession session) {
    session.part = feed_.part;
    if (opening_.has_position) return done_({{session}});
    pin_again(
        ranges_, service::authorized(caller_), feed_, /*clears_owner=*/false,
        [self = shared_from_this(), session](const Routed<service::Done>& reply) {
          reply.is_ok() ? self->done_({{session}}) : self->done_({{reply.error()}, reply.range});
        });
  }

  RangeCaller& ranges_;
  const Caller caller_;
  const std::string name_;
  const FeedOpening opening_;
  Router::Done<FeedSession> done_;
  FoundFeed feed_;
  int attempts_ = 0;
};

service::Refusal check_session(const FoundFeed& feed, FeedSession session) {
  const FeedConsumer& known = feed.consumer();
  if (session.number != 0 ? session.number == known.session
                          : known.owner <= kUnnamedConsumer || known.owner == session.consumer) {
    return std::nullopt;
  }
  // Sessions only rise, so even an outdated registry proves that a lower one has ended.
  if (session.number != 0 && (feed.is_current || session.number < known.session)) {
    MR_COVERAGE("feed: a former consumer is refused");
    return taken_over_error(feed);
  }
  return feed.is_current ? feed_in_use_error(feed) : outdated_feeds_error();
}

/// A session may have been taken over through another node a moment ago. For a call without one,
/// the registry is read only if the copy on this node does not agree.
void look_up_for_session(RangeCaller& ranges, const Caller& caller, const std::string& name,
                         FeedSession session, Router::Done<FoundFeed> done) {
  auto confirm = [&ranges, caller, name, session](Router::Done<FoundFeed> then) {
    look_up_feed(ranges, caller, name, auth::Role::kAdmin,
                 [session, then = std::move(then)](Routed<FoundFeed> found) mutable {
                   select_part(found, session.part, /*is_consumer=*/true);
                   const service::Refusal refused =
                       found.is_ok() ? check_session(found.value(), session) : std::nullopt;
                   refused ? then({{*refused}}) : then(std::move(found));
                 });
  };
  if (session.number != 0) return confirm(std::move(done));
  look_up_own_feed(ranges, caller, name,
                   [confirm, session, done = std::move(done)](Routed<FoundFeed> known) mutable {
                     if (!known.is_ok()) return done(std::move(known));
                     select_part(known, session.part, /*is_consumer=*/true);
                     if (known.is_ok() && !check_session(known.value(), session))
                       return done(std::move(known));
                     confirm(std::move(done));
                   });
}

/// Records the first acknowledgement of a consumer.
void claim_feed(RangeCaller& ranges, const Caller& caller, const FoundFeed& feed,
                FeedSession session, Callback<void(service::Refusal)> done) {
  FeedConsumer wanted = feed.consumer();
  const bool is_named = session.number != 0 && session.consumer == wanted.reader;
  if (wanted.owner <= kUnnamedConsumer) wanted.owner = is_named ? wanted.reader : kUnnamedConsumer;
  if (wanted == feed.consumer()) return done(std::nullopt);
  if (!is_named) {
    // Such a consumer is not fenced anyway, and must keep working while the registry is
    // unavailable.
    set_consumer(ranges, caller, feed, wanted, [](const ChangeReply&) {});
    return done(std::nullopt);
  }
  set_consumer(ranges, caller, feed, wanted,
               [done = std::move(done)](const ChangeReply& reply) mutable {
                 done(reply.is_ok() ? std::nullopt : service::Refusal(reply.error()));
               });
}

}  // namespace

void Feeds::open(const Caller& caller, std::string name, FeedOpening opening,
                 Router::Done<FeedSession> done) {
  auto begin = [&ranges = ranges_, caller, name, opening,
                done = std::move(done)](service::Refusal refused) mutable {
    if (refused) return done({{*refused}});
    std::make_shared<FeedOpener>(ranges, caller, std::move(name), opening, std::move(done))
        ->look_up();
  };
  if (opening.has_position) return begin(std::nullopt);
  // A consumer may discard its keys as soon as it has the session.
  check_first_copy(ranges_, caller, name, opening.part, std::move(begin));
}

void Feeds::read(const Caller& caller, std::string name, FeedReading reading, Task wake,
                 Router::Done<FeedStream> done) {
  const auto lacks_keys = [](const auto& part) { return is_uncopied(part.second); };
  const bool is_first_copy = reading.from.empty() || std::ranges::any_of(reading.from, lacks_keys);
  const FeedPart part = reading.part;
  const bool is_consumer = reading.session != 0;
  auto watch = [&ranges = ranges_, &watches = watches_, caller, reading = std::move(reading),
                wake = std::move(wake),
                done = std::move(done)](const Routed<FoundFeed>& found) mutable {
    if (!found.is_ok()) return done({{found.error()}});
    const FoundFeed& feed = found.value();
    const registry::FeedRecord& record = feed.record;
    const FeedSpan keys = feed.pins();
    if (reading.from.empty()) reading.from = {{keys.start, kv::Revision(kUncopied)}};
    service::Refusal refused = check_position(feed, reading.from);
    if (!refused && reading.session != 0) refused = check_session(feed, {reading.session});
    if (!refused && feed.is_current && feed.health.is_lost) refused = lost_feed_error(feed);
    if (refused) return done({{*refused}});
    WatchSpec spec{keys.start,
                   keys.end,
                   std::move(reading.from),
                   reading.ranges_max,
                   GroupId(),
                   reading.checkpoint_ns == 0 ? kNoCheckpoints : reading.checkpoint_ns,
                   WatchedFeed{record.number, record.is_compact, reading.session, feed.part},
                   reading.reports_idle,
                   service::acts_as_backup(caller, record.name.starts_with("backup-"))};
    auto opened = [&ranges, caller, feed, session = reading.session,
                   done = std::move(done)](Routed<std::unique_ptr<ChangeStream>> reply) mutable {
      if (reply.is_ok()) {
        return done({{FeedStream{std::get<0>(std::move(reply.result)),
                                 session != 0 ? feed.consumer().reader : 0}}});
      }
      if (reply.error().reason != kCompacted)
        return done({{reply.error()}, std::move(reply.range)});
      confirm_loss(
          ranges, caller, feed, session,
          [done = std::move(done)](service::Error error) mutable { done({{std::move(error)}}); });
    };
    watches.open(caller, std::move(spec), std::move(wake), std::move(opened));
  };
  auto check = [&ranges = ranges_, caller, name, part, is_first_copy,
                watch = std::move(watch)](Routed<FoundFeed> found) mutable {
    if (!is_first_copy || !found.is_ok() || found.value().health.is_lost) return watch(found);
    check_first_copy(ranges, caller, name, part,
                     [found, watch = std::move(watch)](service::Refusal refused) mutable {
                       if (refused) found.result = *refused;
                       watch(found);
                     });
  };
  look_up_for_reading(ranges_, caller, std::move(name), part, is_consumer, std::move(check));
}

void Feeds::acknowledge(const Caller& caller, std::string name, WatchPosition position,
                        FeedSession session, Router::Done<service::Done> done) {
  auto claim = [&ranges = ranges_, allowed = service::authorized(caller), session,
                position = std::move(position),
                done = std::move(done)](const Routed<FoundFeed>& found) mutable {
    if (!found.is_ok()) return done({{found.error()}});
    const FoundFeed& feed = found.value();
    if (service::Refusal refused = check_position(feed, position)) return done({{*refused}});
    auto advance = [&ranges, allowed, feed, session, position = std::move(position),
                    done = std::move(done)](service::Refusal refused) mutable {
      if (refused) return done({{*refused}});
      auto advanced = [&ranges, allowed, feed, session,
                       done = std::move(done)](Routed<FeedAdvance> reply) mutable {
        if (reply.is_ok()) {
          if (!reply.value().is_complete) return done({{service::Done{}}});
          return note_complete_copy(ranges, allowed, feed,
                                    [done = std::move(done)](service::Refusal failed) mutable {
                                      failed ? done({{*failed}}) : done({{service::Done{}}});
                                    });
        }
        if (reply.error().reason != kCompacted) {
          return done({{reply.error()}, std::move(reply.range)});
        }
        confirm_loss(
            ranges, allowed, feed, session.number,
            [done = std::move(done)](service::Error error) mutable { done({{std::move(error)}}); });
      };
      advance_feed(ranges, allowed, feed.pins(), std::move(position), std::move(advanced));
    };
    claim_feed(ranges, allowed, feed, session, std::move(advance));
  };
  look_up_for_session(ranges_, caller, name, session, std::move(claim));
}

void Feeds::restart(const Caller& caller, std::string name, Router::Done<service::Done> done) {
  auto pin = [&ranges = ranges_, caller, allowed = service::authorized(caller),
              done = std::move(done)](const Routed<FoundFeed>& found) mutable {
    if (!found.is_ok()) return done({{found.error()}});
    const FoundFeed& feed = found.value();
    if (!feed.is_current) return done({{outdated_feeds_error()}});
    if (auto refused = check_creator(caller, feed.record)) return done({{*refused}});
    // Parts that have lost nothing keep their owners, and the others accept a new consumer anyway.
    if (!feed.record.parts.empty()) {
      return pin_again(ranges, allowed, feed, /*clears_owner=*/false, std::move(done));
    }
    FeedConsumer wanted = feed.record.consumer;
    if (!needs_new_copy(feed) || std::exchange(wanted.owner, 0) <= kUnnamedConsumer) {
      // The caller may have learned of a loss that the reports do not show yet.
      return pin_again(ranges, allowed, feed, /*clears_owner=*/true, std::move(done));
    }
    // The caller may be the owner, and its acknowledgements will not name it.
    set_consumer(
        ranges, allowed, feed, wanted,
        [&ranges, allowed, feed, done = std::move(done)](const ChangeReply& reply) mutable {
          reply.is_ok() ? pin_again(ranges, allowed, feed, /*clears_owner=*/true, std::move(done))
                        : done({{reply.error()}});
        });
  };
  look_up_feed(ranges_, caller, std::move(name), auth::Role::kAdmin, std::move(pin));
}

}  // namespace multiraft::keyspace

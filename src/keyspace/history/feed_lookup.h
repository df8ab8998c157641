#pragma once
// Finds a feed in the registry, and checks who may use it.

#include <cstdint>
#include <string>

#include "keyspace/history/feed_pins.h"
#include "keyspace/range_caller.h"
#include "service/administration.h"
#include "service/authorization.h"

namespace multiraft::keyspace {

using ChangeReply = service::Reply<service::ChangeAnswer>;

struct FoundFeed {
  registry::FeedRecord record;
  service::FeedHealth health;
  bool is_current = false;       ///< Otherwise the name may have been given to a new feed since.
  registry::FeedPart part = {};  ///< The one that the call concerns. It exists.

  const registry::FeedConsumer& consumer() const { return record.consumer_of(part); }
  Span keys() const { return record.keys_of(part); }
  FeedSpan pins() const {
    return {record.number, std::string(keys().start), std::string(keys().end), record.is_compact,
            part.has_value()};
  }
};

inline FeedSpan feed_span_of(const registry::FeedRecord& feed) {
  return {feed.number, feed.start, feed.end, feed.is_compact};
}

service::Error outdated_feeds_error();
/// For a call that names a part which the feed lacks, or none although the feed has `parts`.
service::Error wrong_part_error(const std::string& name, size_t parts);

/// The feed's own user needs no role.
service::Refusal authorize_for_feed(const Caller& caller, const registry::FeedRecord& feed,
                                    auth::Role role);
/// Brings the registry of this node up to date first.
void look_up_feed(RangeCaller& ranges, const Caller& caller, std::string name, auth::Role role,
                  Router::Done<FoundFeed> done);
/// For the frequent calls of a consumer, which do not wait for the registry if they need not.
void look_up_own_feed(RangeCaller& ranges, const Caller& caller, std::string name,
                      Router::Done<FoundFeed> done);
/// For the calls of a consumer, which may all be retried. The registry on this node is up to date
/// afterwards, because the caller's next request relies on it.
void change_feed_record(RangeCaller& ranges, const Caller& caller, service::Change change,
                        Callback<void(ChangeReply)> done);
/// The node vouches for this itself, so the registry checks no user.
void record_pinning(RangeCaller& ranges, const Caller& caller, uint64_t number,
                    Callback<void(ChangeReply)> done);

}  // namespace multiraft::keyspace

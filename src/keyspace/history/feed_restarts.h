#pragma once
// The restart of a lost feed. Any reader without a position may cause one, so it proves nothing
// about the consumer. The registry therefore records it, and health keeps reporting the loss, until
// a complete copy is acknowledged. Nothing is recorded below Feature::kFeedProgress.
//
// A lost feed keeps its owner. After kCompacted, that consumer opens the feed without a position,
// just like a stranger. So the feed admits such a request only once its owner has had that error.

#include "keyspace/history/feed_lookup.h"
#include "keyspace/history/feeds.h"

namespace multiraft::keyspace {

/// Sets FeedHealth::is_lost from the ranges themselves. The reports show a loss only after a few
/// seconds, and may still show one for as long after a restart.
void check_pins(RangeCaller& ranges, const Caller& caller, FoundFeed feed,
                Router::Done<FoundFeed> done);

/// Call this before pinning a feed that may be lost, because the pins remove the evidence. It may
/// be repeated.
void note_restart(RangeCaller& ranges, const Caller& caller, const FoundFeed& feed,
                  Callback<void(service::Refusal)> done);

/// Call this for a position that is FeedAdvance::is_complete, with the record from before it was
/// checked. It may be repeated.
void note_complete_copy(RangeCaller& ranges, const Caller& caller, const registry::FeedRecord& feed,
                        Callback<void(service::Refusal)> done);

/// Call this before a caller is told to discard its position. It does nothing unless the caller has
/// the current session, or a position that the feed accepts. It may be repeated.
void note_discarded_position(RangeCaller& ranges, const Caller& caller,
                             const registry::FeedRecord& feed, FeedSession session,
                             Callback<void(service::Refusal)> done);

/// Whether the feed lacks changes that its owner needs, and expects it back without a position.
bool expects_new_copy(const RangeCaller& ranges, const FoundFeed& feed);

}  // namespace multiraft::keyspace

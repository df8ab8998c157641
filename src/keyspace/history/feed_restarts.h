#pragma once
// The restart of a lost feed. Any reader without a position may cause one, so it proves nothing
// about the consumer. The registry therefore records it, and health keeps reporting the loss, until
// a complete copy is acknowledged. Nothing is recorded below Feature::kFeedProgress.

#include "keyspace/history/feed_lookup.h"

namespace multiraft::keyspace {

/// Sets FeedHealth::is_lost from the ranges of its part. The reports show a loss only after a few
/// seconds, and may still show one for as long after a restart.
void check_pins(RangeCaller& ranges, const Caller& caller, FoundFeed feed,
                Router::Done<FoundFeed> done);

/// Call this before pinning a feed that may be lost, because the pins remove the evidence. With
/// `clears_owner`, a lost feed accepts any acknowledgement afterwards. It concerns all parts, and
/// may be repeated.
void note_restart(RangeCaller& ranges, const Caller& caller, const FoundFeed& feed,
                  bool clears_owner, Callback<void(service::Refusal)> done);

/// Call this for a position that is FeedAdvance::is_complete, with the record from before it was
/// checked. It may be repeated.
void note_complete_copy(RangeCaller& ranges, const Caller& caller, const FoundFeed& feed,
                        Callback<void(service::Refusal)> done);

}  // namespace multiraft::keyspace

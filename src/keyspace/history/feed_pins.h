#pragma once
// The pins of one feed in all ranges of its span. These calls authorize nothing and do not know the
// registry; Feeds does both. Each one may be repeated after any error.

#include <cstdint>
#include <string>

#include "keyspace/router.h"
#include "keyspace/watch/watches.h"

namespace multiraft::keyspace {

struct FeedSpan {
  uint64_t number = 0;
  std::string start;
  std::string end;  ///< Empty: the end of the keyspace.
  bool is_compact = false;
  bool is_part = false;  ///< Other keys of the feed have other consumers.
};

/// Pins the keys that are not pinned. Existing parts keep their revisions, even if they
/// become compact.
void pin_feed(RangeCaller& ranges, const Caller& caller, const FeedSpan& feed,
              Router::Done<service::Done> done);

struct FeedAdvance {
  /// The position has all keys, and the feed has kept every change after it.
  bool is_complete = false;
};

/// Moves the pins forward to the position, in the ranges that have saved rows to release. The first
/// boundary of `position` must be the feed's start. kNotFound with kCompacted: the feed has lost a
/// pin, or the position is ahead of a range.
void advance_feed(RangeCaller& ranges, const Caller& caller, const FeedSpan& feed,
                  WatchPosition position, Router::Done<FeedAdvance> done);

}  // namespace multiraft::keyspace

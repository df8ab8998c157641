#pragma once
// What a position says about a part of its span.

#include <algorithm>
#include <iterator>
#include <string>

#include "base/assert.h"
#include "base/span.h"
#include "keyspace/watch/watches.h"

namespace multiraft::keyspace {

struct RevisionRange {
  kv::Revision lowest;
  kv::Revision highest;
};

/// The revisions of the keys [start, end), which must lie in the span of the position.
inline RevisionRange revisions_within(const WatchPosition& position, const std::string& start,
                                      const std::string& end) {
  auto at = position.upper_bound(start);
  MR_ASSERT_MSG(at != position.begin(), "the position begins after the keys");
  RevisionRange revisions{std::prev(at)->second, std::prev(at)->second};
  for (; at != position.end() && Span(start, end).ends_after(at->first); ++at) {
    revisions.lowest = std::min(revisions.lowest, at->second);
    revisions.highest = std::max(revisions.highest, at->second);
  }
  return revisions;
}

}  // namespace multiraft::keyspace

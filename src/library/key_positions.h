#pragma once
// The positions that a program gets. Besides its borders, a position has one entry for its
// timeline, which is a number for the cluster and its epoch. The revisions of another timeline may
// look valid, and a stream that began there would skip changes.

#include <cstdint>

#include "keyspace/watch/watches.h"
#include "library/routed_call.h"
#include "multiraft/keyspace.h"

namespace multiraft::library {

/// 0 if the node does not know its cluster yet. On the router's worker.
uint64_t current_timeline(const keyspace::Router& router);
/// 0 if the position names none.
uint64_t timeline_in(const KeyWatchPosition& position);
Status other_timeline();

KeyWatchPosition public_position(const keyspace::WatchPosition& position, uint64_t timeline);
keyspace::WatchPosition internal_position(const KeyWatchPosition& position);

/// An empty position fits every span, and one without a timeline fits every cluster. kNotFound: it
/// is from another timeline. On a thread of the program.
Status check_position(const Gate& gate, const KeySpan& span, const KeyWatchPosition& position);

}  // namespace multiraft::library

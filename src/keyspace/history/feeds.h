#pragma once
// Change feeds: named spans of the sharded keyspace whose changes are kept until their consumer has
// acknowledged them (history/README.md). A feed is read by a watch with checkpoints.
//
// Each Router has one Feeds, with the router's rules for threads, callbacks and callers. Below
// Feature::kPins, the list is empty and the other calls fail with kUnsupported. The role `backup`
// allows every call for the feeds whose names begin with "backup-".

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "keyspace/router.h"
#include "keyspace/watch/watches.h"

namespace multiraft::keyspace {

/// kNotFound: the registry has no feed of this name.
inline constexpr std::string_view kNoSuchFeed = "no_such_feed";

struct FeedDefinition {
  std::string name;
  std::string start;
  std::string end;   ///< Empty: the end of the keyspace.
  std::string user;  ///< The consumer. Empty: only an administrator may acknowledge.
  friend bool operator==(const FeedDefinition&, const FeedDefinition&) = default;
};

struct FeedStatus {
  FeedDefinition definition;
  bool is_lost = false;        ///< A range has dropped its pin, so changes are missing.
  uint64_t history_bytes = 0;  ///< The saved rows that it holds, in one replica of each range.
  uint64_t lag_seconds = 0;    ///< The age of its oldest change that is not acknowledged.
};

class Feeds {
 public:
  explicit Feeds(RangeCaller& ranges) : ranges_(ranges) {}

  /// For an operator. `done` comes once every range is pinned. Repeating it changes only the user,
  /// and restarts a lost feed. kConflict: the name has another span, or there are too many feeds.
  /// kInvalidArgument: the name or the span is not valid.
  void create(const Caller& caller, FeedDefinition definition, Router::Done<FeedStatus> done);
  /// For an operator.
  void remove(const Caller& caller, std::string name, Router::Done<service::Done> done);

  /// All feeds for a monitor, and otherwise those of the caller. Sorted by name.
  void list(const Caller& caller, Router::Done<std::vector<FeedStatus>> done);
  /// For a monitor, or the feed's user.
  void status(const Caller& caller, std::string name, Router::Done<FeedStatus> done);

  // -- For the feed's user, or an administrator.

  /// Asks no range, and usually no other node.
  void definition(const Caller& caller, std::string name, Router::Done<FeedDefinition> done);
  /// Changes up to the position may be forgotten. kInvalidArgument: it is a position of another
  /// span. kNotFound with kCompacted: the feed is lost.
  void acknowledge(const Caller& caller, std::string name, WatchPosition position,
                   Router::Done<service::Done> done);
  /// Pins again the ranges in which the feed is lost, so that it keeps all changes after a snapshot
  /// that is taken next. Does nothing to a feed that is not lost.
  void restart(const Caller& caller, std::string name, Router::Done<service::Done> done);

 private:
  RangeCaller& ranges_;
};

}  // namespace multiraft::keyspace

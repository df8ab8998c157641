#pragma once
// Change feeds: named spans of the sharded keyspace whose changes are kept until their consumer has
// acknowledged them (history/README.md). Its stream is a watch with checkpoints.
//
// Each Router has one Feeds, with the router's rules for threads, callbacks and callers. The
// role `backup` allows every call for the feeds whose names begin with "backup-".
//
// Workers can share a feed by its parts, which are fixed spans. Each part has its own consumer,
// session and position, and its calls concern only its keys.

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "keyspace/router.h"
#include "keyspace/watch/watches.h"
#include "service/health/health.h"

namespace multiraft::keyspace {

/// kNotFound: the registry has no feed of this name.
inline constexpr std::string_view kNoSuchFeed = "no_such_feed";
/// kConflict: the feed belongs to another consumer.
inline constexpr std::string_view kFeedInUse = "feed_in_use";
/// kConflict: another process has opened the feed since this session began.
inline constexpr std::string_view kFeedTakenOver = "feed_taken_over";

/// Names one part of a feed, counting from 0. nullopt: the whole feed.
using FeedPart = std::optional<uint32_t>;

struct FeedDefinition {
  std::string name;
  std::string start;
  std::string end;   ///< Empty: the end of the keyspace.
  std::string user;  ///< The consumer. Empty: only an administrator may acknowledge.
  /// In a request, nullopt keeps the kind of an existing feed. In a result, it says that the
  /// cluster version is too low for compact feeds, open() and read().
  std::optional<bool> compact = {};
  /// The boundaries between its parts. In a request, none keeps the parts of an existing feed.
  std::vector<std::string> parts = {};
  friend bool operator==(const FeedDefinition&, const FeedDefinition&) = default;
};

struct FeedKeys {
  std::string start;
  std::string end;  ///< Empty: the end of the keyspace.
};
/// The span of a part, which is also that of its positions. kInvalidArgument: it does not exist.
service::Reply<FeedKeys> keys_of(const FeedDefinition& feed, FeedPart part);

struct FeedPartStatus {
  bool has_consumer = false;
  bool awaits_copy = false;
};

struct FeedStatus {
  FeedDefinition definition;
  bool is_lost = false;        ///< A range has dropped its pin, so changes are missing.
  uint64_t history_bytes = 0;  ///< The saved rows that it holds, in one replica of each range.
  uint64_t lag_seconds = 0;    ///< The age of its oldest change that is not acknowledged.
  bool has_consumer = false;
  nodes::FeedLoss loss = nodes::FeedLoss::kUnknown;
  bool awaits_copy = false;  ///< See registry::FeedRecord::open_restart.
  bool is_created_by_user = false;
  std::vector<FeedPartStatus> parts = {};  ///< One more than there are boundaries, or none.
  std::optional<uint64_t> checkpoint_age_seconds = {};  ///< See service::FeedHealth.
  FeedPart slowest_part = {};                           ///< The one to which `lag_seconds` applies.
};

/// Why a feed was lost, and what prevents that next time.
std::string_view explain_loss(nodes::FeedLoss loss);

/// See registry::FeedConsumer.
struct FeedSession {
  uint64_t number = 0;
  uint64_t consumer = 0;  ///< It must be stored with each position.
  FeedPart part = {};
};

struct FeedOpening {
  bool has_position = false;
  uint64_t consumer = 0;  ///< That of the position; 0 if it has none.
  bool takes_over = false;
  /// Unless it is 0, a late copy of this call gets the same session instead of ending it.
  uint64_t instance = 0;
  FeedPart part = {};
};

struct FeedReading {
  WatchPosition from = {};  ///< Empty: the stream begins with a copy of the existing keys.
  uint64_t session = 0;     ///< 0: the caller only looks at the feed.
  int64_t checkpoint_ns = 5 * env::kSecond;  ///< 0: the stream has no checkpoints.
  bool reports_idle = false;                 ///< See ChangeBatch::is_idle.
  size_t ranges_max = SIZE_MAX;
  FeedPart part = {};  ///< Without a session, it may be nullopt although the feed has parts.
};

struct FeedStream {
  std::unique_ptr<ChangeStream> changes;
  uint64_t consumer = 0;  ///< That of the session, or 0.
};

class Feeds {
 public:
  Feeds(RangeCaller& ranges, Watches& watches) : ranges_(ranges), watches_(watches) {}

  /// For an operator, or a writer of the keys whose name and a dot begin that of the feed.
  /// `done` comes once every range is pinned. Repeating it changes the user,
  /// restarts a lost feed, and can make a feed compact without losing a change. kConflict: the name
  /// has other keys or parts, a compact feed is to keep every change, or there are too many feeds.
  /// kInvalidArgument: the name or the span is not valid.
  void create(const Caller& caller, FeedDefinition definition, Router::Done<FeedStatus> done);
  /// For an operator, or the user that has created the feed.
  void remove(const Caller& caller, std::string name, Router::Done<service::Done> done);

  /// All feeds for a monitor, and otherwise those of the caller. Sorted by name.
  void list(const Caller& caller, Router::Done<std::vector<FeedStatus>> done);
  /// For a monitor, or the feed's user.
  void status(const Caller& caller, std::string name, Router::Done<FeedStatus> done);

  // -- For the feed's user, or an administrator.

  /// Asks no range, and usually no other node.
  void definition(const Caller& caller, std::string name, Router::Done<FeedDefinition> done);
  /// Makes the caller the one consumer, and ends the previous session. Without a position it also
  /// restarts a lost feed. kFeedInUse; kNotFound with kCompacted: the position is of a lost feed.
  void open(const Caller& caller, std::string name, FeedOpening opening,
            Router::Done<FeedSession> done);
  /// Like Watches::open(), and with its errors; also kFeedTakenOver. When the feed is taken over,
  /// converted or deleted, the stream ends with kUnavailable.
  void read(const Caller& caller, std::string name, FeedReading reading, Task wake,
            Router::Done<FeedStream> done);
  /// Changes up to the position may be forgotten. `session.consumer` is that of the position, and
  /// `session.number` may be 0. kInvalidArgument: it is a position of another span. kNotFound with
  /// kCompacted: the feed is lost. kFeedInUse, kFeedTakenOver.
  void acknowledge(const Caller& caller, std::string name, WatchPosition position,
                   FeedSession session, Router::Done<service::Done> done);
  void acknowledge(const Caller& caller, std::string name, WatchPosition position,
                   Router::Done<service::Done> done) {
    acknowledge(caller, std::move(name), std::move(position), FeedSession(), std::move(done));
  }
  /// Pins again the ranges in which the feed is lost, so that it keeps all changes after a snapshot
  /// that is taken next. Does nothing to a feed that is not lost.
  void restart(const Caller& caller, std::string name, Router::Done<service::Done> done);

 private:
  RangeCaller& ranges_;
  Watches& watches_;
};

}  // namespace multiraft::keyspace

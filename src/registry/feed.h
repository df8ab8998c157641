#pragma once
// What the registry knows about the change feeds of the sharded keyspace. The ranges keep the
// changes, under pins that have the feed's number.

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "base/field_codec.h"
#include "base/span.h"

namespace multiraft::registry {

inline constexpr size_t kFeedsMax = 256;
inline constexpr size_t kFeedNameBytesMax = 64;
/// For the boundaries of all feeds together, because one range may have the pins of all of them.
inline constexpr size_t kFeedSpanBytesMax = size_t{128} << 10;
inline constexpr size_t kFeedPartsMax = 64;
/// A boundary between two parts counts twice, and this much more for the further piece of the pin.
inline constexpr size_t kFeedPartBytes = 48;
/// For the feeds that one user has created without the role `operator`.
inline constexpr size_t kFeedsPerUserMax = 16;
inline constexpr size_t kFeedSpanBytesPerUserMax = size_t{20} << 10;
/// For those of all users together, so that operators and backups always have room.
inline constexpr size_t kUserFeedsMax = 192;
inline constexpr size_t kUserFeedSpanBytesMax = size_t{96} << 10;
/// A creation that has not pinned all ranges after this time counts as interrupted.
inline constexpr uint64_t kFeedCreationMsMax = 60'000;

/// Stands for a consumer that has not opened the feed, such as a program written for 0.4.0.
inline constexpr uint64_t kUnnamedConsumer = 1;

/// A consumer has a number, which its positions contain, so that it is recognized after a restart.
struct FeedConsumer {
  /// Rises with each opening, from the feed's number on. A new consumer takes it as its number.
  uint64_t session = 0;
  uint64_t reader = 0;    ///< The consumer that has this session.
  uint64_t owner = 0;     ///< The one that has acknowledged the feed, or has taken it over.
  uint64_t instance = 0;  ///< Identifies the request that has begun this session; may be 0.
  friend bool operator==(const FeedConsumer&, const FeedConsumer&) = default;
};

template <class Io, MaybeConst<FeedConsumer> T>
void fields(Io& io, T& consumer) {
  io(consumer.session, consumer.reader, consumer.owner, consumer.instance);
}

/// Names one part of a feed, counting from 0. nullopt: the whole feed.
using FeedPart = std::optional<uint32_t>;

/// The keys from `start` up to the next part have a consumer of their own.
struct FeedPartRecord {
  std::string start;
  FeedConsumer consumer = {};
  bool awaits_copy = false;  ///< FeedRecord::open_restart still applies to this part.

  static constexpr size_t kEncodedBytesMin = 37;
  friend bool operator==(const FeedPartRecord&, const FeedPartRecord&) = default;
};

template <class Io, MaybeConst<FeedPartRecord> T>
void fields(Io& io, T& part) {
  io(part.start, part.consumer, part.awaits_copy);
}

struct FeedRecord {
  std::string name;
  /// The RegistryView::lasting_version() that created the feed, so no other feed ever has it.
  uint64_t number = 0;
  std::string start = {};
  std::string end = {};   ///< Empty: the end of the keyspace.
  std::string user = {};  ///< The consumer, who need not exist. May be empty.
  uint64_t created_ms = 0;
  /// How often all of its ranges have been pinned: by its creation, and by restarts after a loss.
  /// A report of a missing pin names this count, so that a restart outdates the report.
  uint64_t pinnings = 0;
  // -- From cluster version 6 on. A snapshot has them in a section of its own.
  bool is_compact = false;
  FeedConsumer consumer = {};
  /// From cluster version 7 on. Unless it is 0, the feed was restarted after a loss, at this
  /// version of the registry, and no consumer has acknowledged a complete copy since.
  uint64_t open_restart = 0;
  // -- These need Feature::kSharedFeeds. A snapshot has them in a section of its own.
  /// Empty, or at least two, of which the first begins at `start`. `consumer` is then unused.
  std::vector<FeedPartRecord> parts = {};
  /// `user` has created it without the role `operator`, and may delete it. It ends with that user.
  bool is_created_by_user = false;

  /// False for the whole of a feed that has parts, because only its parts have consumers.
  bool has_consumer_for(FeedPart part) const { return part ? *part < parts.size() : parts.empty(); }
  // -- For these three, a part must exist.
  Span keys_of(FeedPart part) const;
  const FeedConsumer& consumer_of(FeedPart part) const {
    return part ? parts.at(*part).consumer : consumer;
  }
  bool awaits_copy(FeedPart part) const {
    return part ? parts.at(*part).awaits_copy : open_restart != 0;
  }
  /// The starts of all parts but the first.
  std::vector<std::string> boundaries() const;
  /// Divides the feed into parts without consumers. No boundaries give no parts.
  void divide_at(const std::vector<std::string>& keys);

  bool has_sharing_fields() const { return !parts.empty() || is_created_by_user; }
  bool has_later_fields() const { return is_compact || consumer != FeedConsumer(); }
  /// While this is true, a range without the pin has not lost it.
  bool is_being_created(uint64_t now_ms) const {
    return pinnings == 0 && (now_ms < created_ms || now_ms - created_ms < kFeedCreationMsMax);
  }
  static constexpr size_t kEncodedBytesMin = 40;
  friend bool operator==(const FeedRecord&, const FeedRecord&) = default;
};

template <class Io, MaybeConst<FeedRecord> T>
void fields(Io& io, T& feed) {
  io(feed.name, feed.number, feed.start, feed.end, feed.user, feed.created_ms, feed.pinnings);
}

using FeedTable = std::vector<FeedRecord>;  ///< Sorted by name.

bool is_feed_name(std::string_view name);
/// What is_feed_name() requires, to complete "the name of a feed ...".
std::string feed_name_rule();
/// Null if there is no such feed.
const FeedRecord* find_feed(const FeedTable& feeds, std::string_view name);
/// True if the user may give this name to a feed without the role `operator`.
bool is_feed_name_of(std::string_view user, std::string_view name);
/// Explains why no feed can have this name, span, parts or user. Empty if one can.
std::string fault_of(const FeedRecord& feed);
/// True if commands can have produced the table.
bool are_valid(const FeedTable& feeds);

/// Adds a feed, or changes the user of one. kConflict: the name has another span, or other parts.
struct PutFeed {
  std::string name;
  std::string start = {};
  std::string end = {};
  std::string user = {};
  uint64_t now_ms = 0;
  bool makes_compact = false;  ///< Otherwise an existing feed keeps its kind.
  // -- These need Feature::kSharedFeeds.
  std::vector<std::string> boundaries = {};  ///< If it is empty, an existing feed keeps its parts.
  /// `user` asks without the role `operator`. kDenied unless the name and the keys are its own.
  bool is_by_user = false;
  friend bool operator==(const PutFeed&, const PutFeed&) = default;
};

struct DeleteFeed {
  std::string name;
  /// If set, kDenied unless this user has created the feed. It needs Feature::kSharedFeeds.
  std::string by_user = {};
  friend bool operator==(const DeleteFeed&, const DeleteFeed&) = default;
};

/// Every range of the feed has been pinned; see FeedRecord::pinnings.
struct FeedPinned {
  uint64_t number = 0;
  friend bool operator==(const FeedPinned&, const FeedPinned&) = default;
};

/// kStaleDecision unless the feed has the expected consumer.
struct SetFeedConsumer {
  uint64_t number = 0;
  FeedConsumer expected = {};
  FeedConsumer wanted = {};
  FeedPart part = {};  ///< It needs Feature::kSharedFeeds.
  friend bool operator==(const SetFeedConsumer&, const SetFeedConsumer&) = default;
};

/// Sets or clears FeedRecord::open_restart.
struct NoteFeedRestart {
  uint64_t number = 0;
  /// 0: a restart begins. Otherwise this restart has ended, and a later one is not affected.
  uint64_t ended = 0;
  bool clears_owner = false;  ///< When a restart begins.
  FeedPart part = {};         ///< With `ended`: the part that has its copy. A restart is for all.
  friend bool operator==(const NoteFeedRestart&, const NoteFeedRestart&) = default;
};

}  // namespace multiraft::registry

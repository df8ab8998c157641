#pragma once
// What the registry knows about the change feeds of the sharded keyspace. The ranges keep the
// changes, under pins that have the feed's number.

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "base/field_codec.h"

namespace multiraft::registry {

inline constexpr size_t kFeedsMax = 256;
inline constexpr size_t kFeedNameBytesMax = 64;
/// For the boundaries of all feeds together, because one range may have the pins of all of them.
inline constexpr size_t kFeedSpanBytesMax = size_t{128} << 10;
/// A creation that has not pinned all ranges after this time counts as interrupted.
inline constexpr uint64_t kFeedCreationMsMax = 60'000;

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
/// Explains why no feed can have this name, span or user. Empty if one can.
std::string fault_of(const FeedRecord& feed);
/// True if commands can have produced the table.
bool are_valid(const FeedTable& feeds);

/// Adds a feed, or changes the user of one. kConflict: the name has another span.
struct PutFeed {
  std::string name;
  std::string start = {};
  std::string end = {};
  std::string user = {};
  uint64_t now_ms = 0;
  friend bool operator==(const PutFeed&, const PutFeed&) = default;
};

struct DeleteFeed {
  std::string name;
  friend bool operator==(const DeleteFeed&, const DeleteFeed&) = default;
};

/// Every range of the feed has been pinned; see FeedRecord::pinnings.
struct FeedPinned {
  uint64_t number = 0;
  friend bool operator==(const FeedPinned&, const FeedPinned&) = default;
};

}  // namespace multiraft::registry

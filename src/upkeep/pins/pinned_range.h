#pragma once
// What the pin keeper knows about one replica of a range, and what follows from that. No I/O.

#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <vector>

#include "kv/range_descriptor.h"
#include "nodes/history_report.h"
#include "registry/view.h"
#include "upkeep/pins/history_use.h"
#include "upkeep/pins/save_times.h"

namespace multiraft::upkeep {

/// For the number of each feed, its count of pinnings.
using FeedPinnings = std::map<uint64_t, uint64_t>;

/// The feeds in one state of the registry.
struct KnownFeeds {
  std::shared_ptr<const registry::FeedTable> records =
      std::make_shared<const registry::FeedTable>();
  uint64_t passed = 0;  ///< A feed with a number up to this one is in `all`, or was deleted.
  FeedPinnings all;
  FeedPinnings created;  ///< Those whose pins should be in all of their ranges.
  /// The kv::Pin::user() of each user in the same state. nullopt: snapshots outlive their users.
  std::optional<std::set<uint64_t>> users{};

  static KnownFeeds of(const registry::RegistryView& view, kv::WallTime now);
  /// The created feeds that have keys in the range, and no pin for some of these.
  FeedPinnings missing_in(const kv::RangeDescriptor& range) const;
  bool has_removed_user_of(const kv::Pin& snapshot) const;
};

struct PinDrop {
  enum class Reason : uint8_t { kExpired, kDeleted, kRangeLimit, kNodeLimit, kEntryLimit };
  PinName pin;
  Reason reason = Reason::kExpired;
};

/// Why this node has dropped the pins of feeds that have not been restarted since.
class FeedLosses {
 public:
  /// For a pin that has taken too much space.
  void note(const PinDrop& drop, const KnownFeeds& feeds);
  std::vector<nodes::HistoryReport::Loss> report(const KnownFeeds& feeds);

 private:
  std::vector<nodes::HistoryReport::Loss> losses_;  ///< At most one for each feed.
};

struct PinnedRange {
  kv::RangeDescriptor descriptor;  ///< At the last visit.
  SaveTimes times;                 ///< Followers keep them too, because they may become leaders.
  // -- Only on the leader, which keeps them until it knows its successor.
  HistoryUse use;
  FeedPinnings lost;                 ///< Confirmed by a linearizable read.
  std::optional<PinName> condemned;  ///< It is to be dropped for the limit of a node.

  void update(kv::RangeDescriptor current, kv::WallTime now);
  void end_leadership();

  bool has_history() const { return !descriptor.pins.empty() || descriptor.saved_through; }
  /// False while it is frozen, or has not claimed its keys. It then accepts no command for pins.
  bool is_serving() const { return descriptor.owns(descriptor.start, descriptor.end); }
  /// True if nothing can become due, and nothing is to be reported, until the range or the feeds
  /// change.
  bool is_settled(const KnownFeeds& feeds) const;
  std::optional<PinDrop> next_drop(const KnownFeeds& feeds, kv::WallTime now,
                                   uint64_t bytes_max) const;
};

}  // namespace multiraft::upkeep

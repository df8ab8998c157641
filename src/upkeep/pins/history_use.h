#pragma once
// What the pins of one range hold, and which of them goes first when space is short.

#include <algorithm>
#include <compare>
#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <utility>

#include "kv/pins/history_reads.h"
#include "kv/pins/pin.h"
#include "kv/range_descriptor.h"
#include "multiraft/bytes.h"

namespace multiraft::upkeep {

/// Names a snapshot or a feed, in all its parts and ranges.
struct PinName {
  bool is_feed = false;
  uint64_t id = 0;
  uint64_t owner = 0;

  static PinName of(const kv::Pin& pin) { return {pin.is_feed(), pin.id, pin.owner}; }
  friend auto operator<=>(const PinName&, const PinName&) = default;
};

/// Drops all parts that the range has. With `expired_by`, a snapshot that was renewed stays.
SharedBytes encode_pin_drop(const PinName& name, const kv::RangeDescriptor& range,
                            kv::WallTime expired_by = {});

struct Holding {
  uint64_t bytes = 0;
  uint64_t oldest = 0;  ///< The revision or the time of its oldest row.

  void add(const Holding& more);
};

/// The holder of the oldest rows. Holders of less than a sixteenth of what the largest one has are
/// spared, because their loss would free almost nothing. nullopt if nothing is held.
template <class Name>
std::optional<Name> oldest_holder(const std::map<Name, Holding>& holders) {
  constexpr uint64_t kSparedDivisor = 16;
  uint64_t largest = 0;
  for (const auto& [name, held] : holders) largest = std::max(largest, held.bytes);
  std::optional<Name> first;
  for (const auto& [name, held] : holders) {
    if (held.bytes == 0 || held.bytes < largest / kSparedDivisor) continue;
    if (!first || held.oldest < holders.at(*first).oldest) first = name;
  }
  return first;
}

/// True if `bytes` are so far below those of the largest tenant that their holder keeps its pins.
inline bool is_modest(uint64_t bytes, uint64_t largest) { return bytes < largest / 2; }

/// The oldest_holder() among the tenants that are not modest. Each feed is a tenant, and so are the
/// snapshots of one user together.
std::optional<PinName> first_to_go(const std::map<PinName, Holding>& holders);

/// The result of a pass over the saved rows of a range.
class HistoryUse {
 public:
  void add(const kv::HistoryPage& page);
  /// Takes out what the pins have certainly released since the pass began.
  void follow(const kv::Pins& pins);
  void remove(const PinName& name);

  /// False if another pass would find the same, and no garbage.
  bool is_outdated(const kv::RangeDescriptor& range) const;
  bool has_same_pins(const kv::Pins& pins) const { return pins == pins_; }
  /// After follow() or remove() it is a lower bound, so that no further pin goes without need.
  uint64_t bytes() const { return bytes_; }
  /// Only pins that hold rows. Holding::oldest is a revision.
  const std::map<PinName, Holding>& holders() const { return holders_; }
  /// The first key of the piece of a feed's pin that held its oldest row in the last pass. Null if
  /// the feed held no row.
  const std::string* oldest_piece(uint64_t feed) const;

 private:
  // -- At the first page.
  kv::Pins pins_;
  kv::Revision saved_through_;

  uint64_t bytes_ = 0;
  std::map<PinName, Holding> holders_;
  std::map<uint64_t, std::pair<kv::Revision, std::string>> oldest_pieces_;  ///< By feed.
};

}  // namespace multiraft::upkeep

#pragma once
// Computes how many bytes of old values the pins need, from the changes that clients have made. It
// reads no saved row, so a fault in the accounting of the nodes cannot affect it.

#include <cstdint>
#include <map>
#include <string>
#include <utility>

#include "key_space.h"
#include "peaks.h"

namespace multiraft::sim {

/// Names a snapshot or a feed in all its parts: kv::Pin::is_feed(), and the id.
using PinId = std::pair<bool, uint64_t>;
inline PinId id_of(const kv::Pin& pin) { return {pin.is_feed(), pin.id}; }

/// The size of the row that the change `versions[index]` saves, if a pin needs it.
uint64_t saved_row_bytes(const std::string& key, const KeySpace::Versions& versions, size_t index);

class SavedBytes {
 public:
  /// `truth` must outlive this object.
  SavedBytes(const KeySpace& truth, uint64_t range_bytes_max)
      : truth_(truth), range_bytes_max_(range_bytes_max) {}

  /// Call this after every command of a range.
  void follow(const KeySpace::Effects& effects, env::MonotonicTime now);

  /// The most that all pins of the range have needed together, at any time since `since` at which
  /// this pin needed a part of it. If a merge has taken the range over its limit, the smaller of
  /// its two sides does not count, because no client has caused that excess.
  uint64_t of_range(GroupId range, PinId pin, env::MonotonicTime since) const;
  /// The sum of the most that each key of the range has needed since then. A node adds up reports
  /// of different ages, so these peaks need not have been simultaneous.
  uint64_t of_keys(GroupId range, env::MonotonicTime since) const;

 private:
  struct Range {
    uint64_t bytes = 0;
    uint64_t merged_bytes = 0;  ///< The part of `bytes` that of_range() leaves out.
    /// When its neighbour froze. What clients write afterwards cannot stop the merge any more.
    uint64_t bytes_at_freeze = 0;
    std::map<PinId, Peaks> by_pin;
  };

  void measure(GroupId id, env::MonotonicTime now);

  const KeySpace& truth_;
  const uint64_t range_bytes_max_;
  std::map<GroupId, Range> ranges_;
  std::map<std::string, Peaks> keys_;
};

}  // namespace multiraft::sim

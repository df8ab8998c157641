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

/// The size of the row that the change `versions[index]` saves, if a pin needs it. The index after
/// the last one stands for the next change.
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
  /// What of_range() leaves out at present.
  uint64_t merged_into(GroupId range) const {
    return ranges_.contains(range) ? ranges_.at(range).merged_bytes : 0;
  }
  /// The most that the pins have needed for this key since then.
  uint64_t of_key(const std::string& key, env::MonotonicTime since) const {
    return keys_.contains(key) ? keys_.at(key).saved.highest_since(since) : 0;
  }
  /// The most that a deletion of this key would have added to that.
  uint64_t of_deletion(const std::string& key, env::MonotonicTime since) const {
    return keys_.contains(key) ? keys_.at(key).unsaved.highest_since(since) : 0;
  }

 private:
  struct Range {
    uint64_t bytes = 0;
    uint64_t merged_bytes = 0;  ///< The part of `bytes` that of_range() leaves out.
    /// When its neighbour froze. What clients write afterwards cannot stop the merge any more.
    uint64_t bytes_at_freeze = 0;
    std::map<PinId, Peaks> by_pin;
  };

  struct Key {
    Peaks saved;
    Peaks unsaved;  ///< Its current value, if a pin needs it.
  };

  void measure(GroupId id, env::MonotonicTime now);

  const KeySpace& truth_;
  const uint64_t range_bytes_max_;
  std::map<GroupId, Range> ranges_;
  std::map<std::string, Key> keys_;
};

}  // namespace multiraft::sim

#pragma once
// Predicts how many bytes a deletion makes the pins of a range save, and remembers the sum until
// the pin keeper has had time to measure it.

#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "env/clock.h"
#include "kv/kv_engine.h"
#include "upkeep/pins/history_use.h"

namespace multiraft::upkeep {

/// `command` is as a client has sent it. Returns a copy in the form of a log entry, or nullopt if
/// it cannot delete any key. A transaction across ranges counts when it locks its keys.
std::optional<SharedBytes> as_deletion(std::string_view command);

using CopiesByPin = std::map<PinName, uint64_t>;

/// Keys, with the revisions of their values, that steps of transactions have locked to delete them.
using LockedValues = std::set<std::pair<std::string, kv::Revision>>;

/// May wait for the disk. It stops reading for a pin that has more than `bytes_max`, and skips what
/// it cannot read, because the deletion would fail there too. A transaction across ranges may
/// fail and be retried, but a value is saved only once, so it skips and extends `locked`.
CopiesByPin predict_copies(const kv::KvReader& reader, const std::vector<SharedBytes>& deletions,
                           uint64_t bytes_max, LockedValues& locked);

/// The copies of the last few seconds that pins still need. No I/O.
class RecentCopies {
 public:
  /// By then the keeper has noticed the change, made a pass, and compared it with the limits.
  static constexpr int64_t kRememberedNs = 3 * env::kSecond;

  struct Victim {
    GroupId range;
    PinName pin;
    SharedBytes drop_command;
  };

  /// `member` is the one of the range's members that has the least room.
  void add(GroupId id, const kv::RangeDescriptor& range, NodeId member, const CopiesByPin& copies,
           env::MonotonicTime now);
  /// Forgets the copies of pins that have moved or gone.
  void follow(GroupId id, const kv::Pins& pins);
  void expire(env::MonotonicTime now);
  /// Removes and returns the largest holders, until the rest fits on `member`.
  std::vector<Victim> take_excess(NodeId member, uint64_t bytes_max);

 private:
  struct Copies {
    uint64_t bytes = 0;
    NodeId member;
    kv::Revision pinned_at;
    env::MonotonicTime since;
    SharedBytes drop_command;
  };
  using Key = std::pair<GroupId, PinName>;

  std::map<Key, Copies> copies_;
};

}  // namespace multiraft::upkeep

#pragma once
// Borders of ranges that this node has seen in its own replicas. They lead requests to the right
// range while the index in the registry is older: just after a split, or while group 0 cannot be
// reached. Like the index they are only hints, because each replica checks its keys itself.

#include <cstddef>
#include <cstdint>
#include <map>
#include <string>
#include <string_view>

#include "env/clock.h"
#include "service/range_directory.h"

namespace multiraft::service {

class RangeHints {
 public:
  static constexpr size_t kHintsMax = 10'000;
  static constexpr int64_t kLifeNs = 60 * env::kSecond;

  /// Replaces the hints that it overlaps, unless one of them has a higher version. If there are too
  /// many, all others are forgotten.
  void add(KeyRange range, env::MonotonicTime now);
  bool empty() const { return hints_.empty(); }
  /// As in RangeDirectory. Null if there is no hint. Valid until the next add().
  const KeyRange* find(std::string_view key, env::MonotonicTime now) const;
  const KeyRange* find_below(std::string_view end, env::MonotonicTime now) const;

 private:
  struct Hint {
    KeyRange range;
    env::MonotonicTime expires;
  };
  using Hints = std::map<std::string, Hint, std::less<>>;

  /// The hint before `position`, if there is one and it has not expired.
  const KeyRange* before(Hints::const_iterator position, env::MonotonicTime now) const;

  Hints hints_;  ///< By their first key. They do not overlap.
};

}  // namespace multiraft::service

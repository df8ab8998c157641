#pragma once
// What the requests of one worker have just seen of the ranges. Forgetting a range only costs a
// transaction an additional read.

#include <array>
#include <cstdint>

#include "env/clock.h"
#include "multiraft/types.h"

namespace multiraft::keyspace {

class RecentRanges {
 public:
  /// A transaction that begins this soon after its home has lost its majority may not notice that.
  static constexpr int64_t kMajorityNs = 50 * env::kMillisecond;
  static constexpr int64_t kContendedNs = env::kSecond;

  /// The range has committed an entry, or confirmed a read.
  void note_majority(GroupId range, env::MonotonicTime now) {
    majorities_[range.value % kSlots] = {range, now + kMajorityNs};
  }
  bool has_majority(GroupId range, env::MonotonicTime now) const {
    return majorities_[range.value % kSlots].holds(range, now);
  }
  /// The comparisons of a transaction with this home have failed.
  void note_contention(GroupId home, env::MonotonicTime now) {
    contentions_[home.value % kSlots] = {home, now + kContendedNs};
  }
  bool is_contended(GroupId home, env::MonotonicTime now) const {
    return contentions_[home.value % kSlots].holds(home, now);
  }

 private:
  static constexpr size_t kSlots = 256;
  struct Note {
    GroupId range;
    env::MonotonicTime until;

    bool holds(GroupId other, env::MonotonicTime now) const {
      return other == range && now < until;
    }
  };
  std::array<Note, kSlots> majorities_{};
  std::array<Note, kSlots> contentions_{};
};

}  // namespace multiraft::keyspace

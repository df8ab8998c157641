#pragma once
// The part of range upkeep that is on the data path: it counts the reads and writes of each range,
// and knows which ranges refuse to grow.

#include <absl/container/flat_hash_map.h>

#include <array>
#include <cstdint>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "base/mutex.h"
#include "base/prng.h"
#include "kv/change_observer.h"
#include "kv/command.h"
#include "multiraft/types.h"
#include "upkeep/first_and_last.h"

namespace multiraft::upkeep {

/// How a range was used during an interval.
struct Traffic {
  uint64_t writes = 0;  ///< Keys that were written or removed.
  uint64_t reads = 0;
  uint64_t bytes = 0;
  std::vector<std::string> keys = {};  ///< A uniform sample, if sampling is on.
  /// The same of transactions with several keys. It is separate, so that they are seen among any
  /// number of other requests.
  std::vector<FirstAndLast> spans = {};
};

/// One per node. Any thread. A read, or a whole batch of writes, costs one lock that is rarely
/// contended.
class RangeMeter {
 public:
  static constexpr size_t kSampledKeysMax = 32;

  void count_read(GroupId range, std::string_view key, size_t bytes);
  void count_writes(GroupId range, std::span<const kv::Change> changes);
  /// These two only feed the sample of spans. The payload may be any command.
  void see_transaction(GroupId range, const kv::Transaction& transaction);
  void see_command(GroupId range, std::string_view payload);
  /// Returns the traffic since the previous call.
  Traffic take(GroupId range);
  /// The counts that take() would return, without the samples.
  Traffic peek(GroupId range) const;
  /// The same for all ranges that have been read or written.
  absl::flat_hash_map<GroupId, Traffic> peek_used() const;
  void set_sampling(GroupId range, bool on);

  /// See cluster::RangeStats::is_full.
  bool is_full(GroupId range) const;
  void set_full(GroupId range, bool full);

  void forget(GroupId range);

 private:
  struct Entry {
    Traffic traffic;
    uint64_t keys_seen = 0;  ///< Candidates for the sample.
    uint64_t spans_seen = 0;
    bool sampling = false;
    bool full = false;

    void sample(std::string_view key, Prng& random);
  };
  struct Shard {
    Mutex mutex;
    absl::flat_hash_map<GroupId, Entry> ranges MR_GUARDED_BY(mutex);
    Prng random MR_GUARDED_BY(mutex){0};
  };
  /// A prime, because the ids of ranges grow in regular steps.
  static constexpr size_t kShards = 61;

  bool is_sampling(GroupId range) const;
  Shard& shard_of(GroupId range) const { return shards_[range.value % kShards]; }

  mutable std::array<Shard, kShards> shards_;
};

}  // namespace multiraft::upkeep

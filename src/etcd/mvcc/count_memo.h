#pragma once
// Remembers how many keys some ranges had at some revision. Every page of a list says how many keys
// are left, so without this the pages of n keys would take n * n steps.

#include <cstdint>
#include <deque>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "base/mutex.h"
#include "etcd/api/validation.h"

namespace multiraft::mvcc {

/// The keys of a span at one revision, counted in blocks. A count of an overlapping span adds up
/// whole blocks and scans only its two ends.
struct BlockCounts {
  struct Boundaries {
    std::vector<std::string> keys{};  ///< In ascending order.
    int64_t block_keys = 0;           ///< The size of each block when the boundaries were chosen.
    size_t bytes = 0;
  };

  std::shared_ptr<const Boundaries> boundaries;
  int64_t revision = 0;
  /// There are ranks[j] - ranks[i] keys from boundary i up to, but not including, boundary j.
  std::vector<int64_t> ranks;
};

/// For one replica of one store. Any thread: large reads run on a pool.
class CountMemo {
 public:
  std::optional<int64_t> find(etcd_api::RequestedKeys span, int64_t revision) const;
  void add(etcd_api::RequestedKeys span, int64_t revision, int64_t count);

  std::vector<std::shared_ptr<const BlockCounts>> blocks() const;
  /// Forgets the oldest blocks if they take too much memory.
  void add_blocks(BlockCounts counts);

 private:
  struct Entry {
    std::string key;
    std::string range_end;
    int64_t revision;
    int64_t count;
  };
  mutable Mutex mutex_;
  std::deque<Entry> entries_ MR_GUARDED_BY(mutex_);
  std::vector<std::shared_ptr<const BlockCounts>> blocks_ MR_GUARDED_BY(mutex_);  ///< Newest first.
};

}  // namespace multiraft::mvcc

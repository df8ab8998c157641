#pragma once
// The keys of a memtable in their order.

#include <absl/container/btree_map.h>

#include <array>
#include <atomic>
#include <cstdint>
#include <memory>
#include <optional>
#include <span>
#include <string_view>

#include "base/mutex.h"
#include "kv/rocks/memtable_row.h"

namespace multiraft::kv {

/// A directory of sorted leaves. The rows are scattered over megabytes, so a comparison with one of
/// them is a miss of the processor's cache. Leaves avoid most: beside each row they have the eight
/// bytes of its key that follow what all their keys share. The leaves are rarely in that cache
/// either, so new rows wait until there are enough to fetch their leaves together, or until a
/// reader comes.
///
/// Thread-safe. Readers copy a few rows at a time, so nobody holds the lock for long.
class SortedKeys {
 public:
  using Rows = std::span<const MemtableRow*>;
  enum class Bound : uint8_t { kIncluded, kExcluded };

  SortedKeys();

  /// Its key must be new, and the row must outlive this object.
  void add(const MemtableRow& row);
  /// Fills the front of `out` with the next rows from `key` on, and returns how many. 0 only if
  /// there is none.
  size_t from(std::string_view key, Bound bound, Rows out);
  /// The same for the last rows up to `key`, or the last of all. They too are in ascending order.
  size_t up_to(std::optional<std::string_view> key, Bound bound, Rows out);
  size_t memory_bytes() const { return memory_bytes_.load(std::memory_order_relaxed); }

 private:
  static constexpr size_t kLeafRows = 128;
  static constexpr size_t kWaitingRowsMax = 64;
  struct Leaf {
    /// How many rows are before `key`, or at it with `counts_equal`. The key must belong here.
    size_t rank(std::string_view key, bool counts_equal) const;
    void share(size_t bytes);
    void insert(const MemtableRow& row);
    void prefetch() const;

    size_t size = 0;
    size_t shared_bytes = 0;  ///< Of all keys that can belong here.
    std::array<uint64_t, kLeafRows> heads;
    std::array<const MemtableRow*, kLeafRows> rows;
  };
  /// A key of the directory. Most comparisons need only its first bytes, which are kept in place.
  struct Boundary {
    /// The key must outlive this object.
    explicit Boundary(std::string_view whole);
    bool operator<(const Boundary& other) const;

    std::array<uint64_t, 4> heads{};
    std::string_view key;
  };
  /// By the lowest key that belongs to a leaf. Only the first leaf can be empty, and only it can
  /// lack that key.
  using Leaves = absl::btree_map<Boundary, std::unique_ptr<Leaf>>;

  Leaves::iterator leaf_of(const MemtableRow& row) MR_REQUIRES(mutex_);
  void insert_waiting() MR_REQUIRES(mutex_);
  void split(Leaves::iterator full) MR_REQUIRES(mutex_);

  Mutex mutex_;
  Leaves leaves_ MR_GUARDED_BY(mutex_);
  size_t waiting_count_ MR_GUARDED_BY(mutex_) = 0;
  std::array<const MemtableRow*, kWaitingRowsMax> waiting_ MR_GUARDED_BY(mutex_){};
  std::atomic<size_t> memory_bytes_{0};
};

}  // namespace multiraft::kv

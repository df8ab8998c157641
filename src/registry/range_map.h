#pragma once
// Finds the range that contains a key. Copies share their data. A change copies one chunk of
// entries and the list of chunks, so that changes stay cheap with a hundred thousand ranges.

#include <cstddef>
#include <cstdint>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "base/span.h"
#include "multiraft/types.h"

namespace multiraft::registry {

/// The keys in [start, end). An empty `end` means the end of the keyspace.
struct RangeEntry {
  std::string start;
  std::string end;
  GroupId group;
  uint64_t version = 0;  ///< Version of the borders.

  bool contains(std::string_view key) const { return span_of(*this).contains(key); }
  friend bool operator==(const RangeEntry&, const RangeEntry&) = default;
};

/// Ranges, sorted by their first keys. They never overlap, but there may be gaps. Pointers are
/// valid until this map changes.
class RangeMap {
 public:
  RangeMap();

  size_t size() const { return size_; }
  /// The sum of the lengths of the first keys.
  size_t boundary_bytes() const { return boundary_bytes_; }
  /// The range that contains the key; null if there is none.
  const RangeEntry* find(std::string_view key) const;
  /// The range that contains the key, or else the next one after it; null if there is none.
  const RangeEntry* find_from(std::string_view key) const;
  /// The last range with keys below `end`. An empty `end` means the end of the keyspace.
  const RangeEntry* find_below(std::string_view end) const;

  /// False if two ranges have a key in common, which only a mistake can cause.
  bool is_disjoint() const;

  /// Adds a range, or replaces the one with the same first key.
  void put(RangeEntry entry);
  /// No effect if no range begins at `start`.
  void erase(std::string_view start);

  /// Calls visit(const RangeEntry&) for every range, in the order of the keys.
  template <class Visit>
  void for_each(Visit&& visit) const {
    for (const auto& chunk : *chunks_) {
      for (const RangeEntry& entry : *chunk) visit(entry);
    }
  }

 private:
  static constexpr size_t kChunkMax = 128;
  using Chunk = std::vector<RangeEntry>;  ///< Never empty.
  using Chunks = std::vector<std::shared_ptr<const Chunk>>;
  struct Place {
    size_t chunk;
    size_t entry;
  };

  /// Finds the last entry that begins at or before the key. False if there is none.
  bool find_place(std::string_view key, Place& place) const;
  const RangeEntry* behind(Place place) const;

  std::shared_ptr<const Chunks> chunks_;
  size_t size_ = 0;
  size_t boundary_bytes_ = 0;
};

}  // namespace multiraft::registry
